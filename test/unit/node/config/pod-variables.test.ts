import { rmSync, writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { readConfig } from '../../../../src/cli/lib/configuration.ts';
import { Certificates } from '../../../harness/nodes/certificates.ts';

it("uses the authority of the chart's TLS secret only if it has one", () => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  const { certificateFile, keyFile, authorityFile } = certificates.tls;
  const authorityWith = (more: Record<string, string> = {}): string => {
    const read = readConfig(undefined, {
      WARREN_TLS_CERTIFICATE_FILE: certificateFile,
      WARREN_TLS_KEY_FILE: keyFile,
      WARREN_TLS_AUTHORITY_FILE: authorityFile,
      POD_OPTIONAL_AUTHORITY: authorityFile,
      ...more,
    });
    return read.ok ? read.value.tls.authorityFile : read.error;
  };
  expect(authorityWith()).toBe(authorityFile);
  writeFileSync(authorityFile, '');
  expect(authorityWith()).toBe('');
  rmSync(authorityFile);
  expect(authorityWith()).toBe('');
  expect(authorityWith({ WARREN_TLS_CLIENT_CERTIFICATES: 'required' })).toContain('needs "tls.authorityFile"');
  // A file that the operator has named must exist.
  expect(authorityWith({ WARREN_TLS_AUTHORITY_FILE: '/nowhere' })).toBe('/nowhere');
  expect(authorityWith({ POD_OPTIONAL_AUTHORITY: '' })).toBe(authorityFile);
});
