import { declared } from '../requests/declared.ts';
import { action, type Call, NO_CONTENT, ok } from '../requests/endpoint.ts';
import { badRequest, notFound } from '../requests/refusal.ts';
import { memberNamed, ownMember } from '../rows/node-names.ts';

const nodeOf = async (call: Call) => {
  const state = await call.management.state();
  const node = memberNamed(call, state, call.path.node!);
  if (node === undefined) throw notFound(`node '${call.path.node}'`);
  return { node, isOwn: node === ownMember(call, state) };
};

const listAttempts = action('monitoring', async (call: Call) => {
  const { node, isOwn } = await nodeOf(call);
  // For other nodes, the counts may be a few seconds old.
  const counts = isOwn ? call.logins.counts() : (node.facts?.loginAttempts ?? {});
  return ok(
    Object.entries(counts).map(([protocol, { succeeded, failed }]) => ({
      protocol,
      auth_attempts: succeeded + failed,
      auth_attempts_failed: failed,
      auth_attempts_succeeded: succeeded,
    })),
  );
});

const resetAttempts = action('administrator', async (call: Call) => {
  if (!(await nodeOf(call)).isOwn) throw badRequest(`only node '${call.path.node}' itself can reset its counts`);
  call.logins.reset();
  return NO_CONTENT;
});

/** Counts by address and user are always empty, as in RabbitMQ by default. */
const listSources = action('monitoring', async (call: Call) => {
  await nodeOf(call);
  return ok([]);
});

export const LOGIN_ATTEMPTS = declared({
  '/auth/attempts/:node': {
    about: '`GET` counts the login attempts at a node by protocol, `DELETE` resets the counters',
    GET: listAttempts,
    DELETE: resetAttempts,
  },
  '/auth/attempts/:node/source': {
    about: '`GET` returns an empty list, `DELETE` resets the login counters of the node',
    GET: listSources,
    DELETE: resetAttempts,
  },
});
