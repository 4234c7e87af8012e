import { VERSIONS } from '../../../lib/versions.ts';
import type { Remark, SettleTerms } from '../../commands/settle-terms.ts';

/** The version that introduced each remark. Before it, the reason of such an acknowledgement was an ordinary failure. */
const SINCE: Readonly<Record<Remark, number>> = {
  retried: VERSIONS.v72,
  revoked: VERSIONS.v74,
  'result-dropped': VERSIONS.v75,
  incomplete: VERSIONS.v1_1_0,
};

/** The terms as a machine of this version understands them. */
export const termsInVersion = (terms: SettleTerms, version: number): SettleTerms =>
  terms.remark === undefined || version >= SINCE[terms.remark] ? terms : { ...terms, remark: undefined };
