import { createContext } from 'preact';
import { useContext } from 'preact/hooks';
import type { Caller, Session } from '../../../src/http-api/access.ts';

export const UserContext = createContext<Session>({ name: '', tags: [], endsAtMs: null, traceLink: null });
export const useUser = (): Session => useContext(UserContext);

export const isAdministrator = ({ tags }: Caller): boolean => tags.includes('administrator');
export const isMonitor = ({ tags }: Caller): boolean =>
  tags.some(tag => tag === 'monitoring' || tag === 'administrator');
export const isAuditor = ({ tags }: Caller): boolean => tags.some(tag => tag === 'auditor' || tag === 'administrator');
export const mayWritePolicies = ({ tags }: Caller): boolean =>
  tags.some(tag => tag === 'policymaker' || tag === 'administrator');
