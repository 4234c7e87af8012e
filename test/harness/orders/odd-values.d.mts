import type { VALUES } from './bank.ts';

export const ODD_VALUES: Record<(typeof VALUES)[number], () => unknown>;
