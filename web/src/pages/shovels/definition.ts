import { useEffect, useState } from 'preact/hooks';
import { type ApiError, api } from '../../lib/api.ts';
import { definitionPath, type Place } from './shovel.ts';

export type Definition = Readonly<Record<string, unknown>>;

interface Loaded {
  readonly definition?: Definition;
  readonly error?: ApiError;
}

/** The values of a field that has a string or a list. */
export const listIn = (definition: Definition, field: string): readonly string[] =>
  [definition[field] ?? []].flat().map(String);

/** A parameter can have any JSON value, but the node accepts only objects for shovels. */
export const askDefinition = async (place: Place) => (await api('GET', definitionPath(place))).value as Definition;

/** Requests the definition of a shovel once. It contains secrets, so it is not kept like polled answers. */
export function useDefinition(place: Place | undefined): Loaded {
  const path = place && definitionPath(place);
  const [loaded, setLoaded] = useState<Loaded>({});
  useEffect(() => {
    if (place === undefined) return;
    askDefinition(place).then(
      definition => setLoaded({ definition }),
      error => setLoaded({ error }),
    );
  }, [path]);
  return loaded;
}
