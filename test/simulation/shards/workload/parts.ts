import { Consumers } from './consumers.ts';
import { DeadLetterWorkload } from './dead-letters.ts';
import { Pauses } from './delayed-messages.ts';
import { Changes } from './duplicates.ts';
import { Expiry } from './expiry.ts';
import { Getters } from './getters.ts';
import { Histories } from './histories.ts';
import { Inspectors } from './inspectors.ts';
import { Outages } from './outages.ts';
import { Owners } from './owners.ts';
import type { PartKind } from './part.ts';
import { Policies } from './policies.ts';
import { Progress } from './progress.ts';
import { Publishers } from './publishers.ts';
import { Streams } from './streams.ts';

/** Every kind of client that a run has. */
export const PARTS: readonly PartKind[] = [
  Publishers,
  Consumers,
  Getters,
  Inspectors,
  Owners,
  Expiry,
  Streams,
  Histories,
  DeadLetterWorkload,
  Policies,
  Pauses,
  Changes,
  Progress,
  Outages,
];
