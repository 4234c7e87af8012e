import type { Schedule } from '../../../../src/http-api/services.ts';
import { at } from '../../lib/api.ts';

export type Place = Pick<Schedule, 'vhost' | 'name'>;

export const definitionPath = ({ vhost, name }: Place) =>
  at('parameters/:component/:vhost/:name', 'schedule', vhost, name);
