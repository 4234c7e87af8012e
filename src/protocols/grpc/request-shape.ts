import { isUtf8 } from 'node:buffer';
import { type DescField, type DescMessage, ScalarType } from '@bufbuild/protobuf';
import { BinaryReader, WireType } from '@bufbuild/protobuf/wire';
import { attempt } from '../../lib/attempt.ts';

/** The maximum depth of messages that the library decodes. Each of the 32 levels of a header takes two. */
const DEPTH_MAX = 100;

/** A field is decoded to an object with these fields, an item of a list, or neither. */
interface Field {
  readonly wireType: WireType;
  readonly isListed: boolean;
  /** The entries of a map add nothing to the depth. */
  readonly isMap?: true;
  /** The name of the field, if it has a string. */
  readonly stringName: string | undefined;
  readonly inner: (() => Fields) | undefined;
}
type Fields = readonly (Field | undefined)[];

const { Bit32, Bit64, LengthDelimited, StartGroup, Varint } = WireType;
const WIRE_TYPES: Partial<Record<ScalarType, WireType>> = {
  [ScalarType.STRING]: LengthDelimited,
  [ScalarType.BYTES]: LengthDelimited,
  [ScalarType.DOUBLE]: Bit64,
  [ScalarType.FIXED64]: Bit64,
  [ScalarType.SFIXED64]: Bit64,
  [ScalarType.FLOAT]: Bit32,
  [ScalarType.FIXED32]: Bit32,
  [ScalarType.SFIXED32]: Bit32,
};
const KNOWN = new Map<DescMessage, Fields>();

const fieldsOf = (desc: DescMessage): Fields =>
  KNOWN.getOrInsertComputed(desc, () => {
    const fields: Field[] = [];
    for (const field of desc.fields) fields[field.number] = fieldOf(field);
    return fields;
  });

function fieldOf(field: DescField): Field {
  const value = valueField(field, field.scalar, field.message);
  if (field.fieldKind !== 'map') return { ...value, isListed: field.fieldKind === 'list' };
  const entry = [undefined, valueField(field, field.mapKey, undefined), value];
  return { wireType: LengthDelimited, isListed: true, isMap: true, stringName: undefined, inner: () => entry };
}

const valueField = (
  { parent, name }: DescField,
  scalar: ScalarType | undefined,
  message: DescMessage | undefined,
): Field => ({
  wireType: message ? LengthDelimited : (WIRE_TYPES[scalar ?? ScalarType.INT32] ?? Varint),
  isListed: false,
  stringName: scalar === ScalarType.STRING ? `${parent.name}.${name}` : undefined,
  inner: message && (() => fieldsOf(message)),
});

export type RequestShape = { readonly values: number } | { readonly excess: string } | { readonly fault: string };

/**
 * Counts the messages, items of lists and unknown fields in a request without decoding it, because two bytes can become an object of more than
 * a hundred. Undefined: the request is malformed. `checksStrings` also finds a string that is not UTF-8, which takes longer.
 */
export function shapeOf(
  desc: DescMessage,
  bytes: Uint8Array,
  valuesMax: number,
  checksStrings = false,
): RequestShape | undefined {
  return attempt(() => {
    const from = new BinaryReader(bytes);
    const open = [{ fields: fieldsOf(desc), end: bytes.length, depth: 1 }];
    let values = 0;
    while (from.pos < bytes.length && values <= valuesMax) {
      while (open.at(-1)!.end <= from.pos) open.pop();
      const [number, wireType] = from.tag();
      const field = open.at(-1)!.fields[number];
      if (field === undefined || field.isListed || field.inner) values++;
      if (wireType === StartGroup) return undefined;
      if (field !== undefined && wireType !== field.wireType) {
        if (!field.isListed || wireType !== LengthDelimited) return undefined;
        for (const end = from.uint32() + from.pos; from.pos < end && values <= valuesMax; values++)
          from.skip(field.wireType);
      } else if (field?.inner !== undefined) {
        const depth = open.at(-1)!.depth + (field.isMap ? 0 : 1);
        if (depth > DEPTH_MAX) return { excess: `the request is nested more than ${DEPTH_MAX} levels deep` };
        open.push({ fields: field.inner(), end: from.uint32() + from.pos, depth });
      } else if (!checksStrings || field?.stringName === undefined) from.skip(wireType);
      else if (!isUtf8(from.bytes())) return { fault: `a string in the field ${field.stringName} is not valid UTF-8` };
    }
    return values > valuesMax ? { excess: `the request has more than ${valuesMax} values` } : { values };
  });
}
