import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { WarrenCluster } from '../nodes/warren-cluster.ts';
import { type Criterion, none, progress } from './acceptance.ts';

/** A node logs each report of stalled work, so the logs also have those that no request for the status would have met. */
export function noStalledWork({ directory }: WarrenCluster): Criterion {
  const logs = readdirSync(directory).filter(name => name.endsWith('.log'));
  const lines = logs.flatMap(name => readFileSync(join(directory, name), 'utf8').split('\n'));
  const reports = lines.filter(line => line.includes('has made no progress'));
  for (const line of reports) progress(line);
  return none('reports of stalled work', reports.length);
}
