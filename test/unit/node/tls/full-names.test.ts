import { X509Certificate } from 'node:crypto';
import { afterAll, expect, it } from 'vitest';
import { domainsIn, searchDomains } from '../../../../src/node/tls/full-names.ts';
import { findHostMismatch } from '../../../../src/replication/transport/link-security.ts';
import { Certificates } from '../../../harness/nodes/certificates.ts';

const certificates = new Certificates();
afterAll(() => certificates.remove());

const certificateFor = (...hosts: string[]) => new X509Certificate(certificates.issue({ hosts }).certificate);

it.each([
  ['warren-1.warren-nodes', true],
  ['warren-1.warren-nodes.shop.svc.cluster.local', true],
  ['*.warren-nodes.shop.svc.cluster.local', true],
  ['warren-1.warren-nodes.corp.example', true],
  ['warren-2.warren-nodes.shop.svc.cluster.local', false],
  ['*.warren-nodes.other.svc.cluster.local', false],
  ['*.shop.svc.cluster.local', false],
  ['warren-1.warren-nodes.example.com', false],
])('a node in its own domains accepts %s for its peer: %s', (name, isAccepted) => {
  const own = certificateFor('warren.shop.svc', 'Warren-0.warren-nodes.shop.svc.cluster.local');
  const domains = [...domainsIn(own, 'warren-0.warren-nodes'), ...searchDomains('search corp.example\n')];
  const mismatch = findHostMismatch(certificateFor(name).toLegacyObject(), 'warren-1.warren-nodes', domains);
  expect(mismatch === undefined).toBe(isAccepted);
});

it('completes no address', () => {
  const certificate = certificateFor('10.0.0.1.example.com');
  expect(domainsIn(certificate, '10.0.0.1')).toEqual([]);
  expect(findHostMismatch(certificate.toLegacyObject(), '10.0.0.1', ['example.com'])).toMatch(/not for 10.0.0.1/);
});

it('reads the last search list of the resolver', () => {
  expect(searchDomains('domain a\n# search b\nsearch\tc.d  e. . # f\r\nnameserver 10.0.0.1')).toEqual(['c.d', 'e.']);
  expect(searchDomains('')).toEqual([]);
});
