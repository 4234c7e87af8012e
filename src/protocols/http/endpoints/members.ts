import { idForecastText, idShortageAdvice } from '../../../broker/operators/id-forecast.ts';
import { GIVEN_STANDINGS } from '../../../broker/operators/member-row.ts';
import { standbyState } from '../../../broker/operators/standby-row.ts';
import { orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, NO_CONTENT, ok } from '../requests/endpoint.ts';
import { fields, flag, integer, oneOf, withDefault } from '../requests/fields.ts';
import { notFound } from '../requests/refusal.ts';

/** The maximum time for clients to finish their messages. */
const SWITCHOVER_WAIT_MS_MAX = 3_600_000;

const listMembers = action('monitoring', async ({ management }: Call) => {
  const members = await management.members();
  return ok(
    members.map(({ isUp, isLeaving, isStopping, ...row }) => ({
      ...row,
      up: isUp,
      leaving: isLeaving,
      stopping: isStopping,
    })),
  );
});

const changeMember = action(
  'administrator',
  async ({ management, path, body }) => {
    const name = path.node!;
    const known = [...(await management.members()), ...(await management.state()).standbys];
    const changed = await management.work.changeMember({ name, standing: body.standing });
    if (!changed.ok && known.every(member => member.name !== name)) throw notFound(changed.error);
    orRefuse(changed);
    return NO_CONTENT;
  },
  fields({ standing: oneOf(...GIVEN_STANDINGS) }),
);

const finishUpgrade = action('administrator', async ({ management }: Call) => {
  const version = orRefuse(await management.work.finishUpgrade());
  const { forecasts, silentNodes } = await management.lists.idForecasts();
  const texts = forecasts.map(one =>
    [idForecastText(one), ...(one.shortage ? [idShortageAdvice(one.shortage)] : [])].join('; '),
  );
  const gaps = silentNodes.map(
    name => `node ${name} does not answer, so it is unknown whether the ids fit there: repeat the command`,
  );
  return ok({ version, id_forecasts: [...gaps, ...texts] });
});

const recoverShard = action(
  'administrator',
  async ({ management, body }) =>
    ok({ ...orRefuse(await management.work.recoverShard({ shard: body.shard, acceptsLoss: body.accept_loss })) }),
  fields({ shard: integer(1, 2 ** 31 - 1), accept_loss: withDefault(false, flag) }),
);

const listStandbys = action('monitoring', async ({ management }: Call) => {
  const { standbys, awaitedMessages = null } = await management.state();
  return ok(
    standbys.map(row => ({
      name: row.name,
      address: row.address,
      state: standbyState(row),
      has_everything_until: row.upToMs === undefined ? null : new Date(row.upToMs).toISOString(),
      can_return_to: row.sinceMs === undefined ? null : new Date(row.sinceMs).toISOString(),
      behind_ms: Math.round(row.behindMs),
      delay_ms: row.delayMs,
      ...(row.isHandedOver
        ? { switchover: 'handed over' as const }
        : row.isPrepared && { switchover: 'waiting' as const, awaited_messages: awaitedMessages }),
    })),
  );
});

const switchover = action(
  'administrator',
  async ({ management, path, body, connection }) => {
    const name = path.standby!;
    const request = { name, waitMs: body.wait_ms, isForced: body.force, hasGone: () => connection.isOver };
    const { unacked } = orRefuse(await management.work.switchover(request));
    orRefuse(await management.work.finishSwitchover(name));
    return ok({ unacked });
  },
  fields({ wait_ms: integer(0, SWITCHOVER_WAIT_MS_MAX), force: withDefault(false, flag) }),
);

const previewSwitchover = action('administrator', async ({ management }: Call) =>
  ok({ dropping_queues: orRefuse(await management.work.previewSwitchover()) }),
);

const cancelSwitchover = action('administrator', async ({ management }: Call) => {
  const { standby = null, isInDoubt } = orRefuse(await management.work.cancelSwitchover());
  return ok({ standby, may_have_taken_over: isInDoubt });
});

/** Members of the cluster, with the fields of `warren cluster members --json`. */
export const MEMBERS = declared({
  '/warren/members': {
    about: 'Lists the nodes of the cluster, as `warren cluster members` lists them',
    GET: listMembers,
  },
  '/warren/members/:node': {
    about:
      'Sets the `standing` of a node: `leaving` drains it, `staying` stops draining it, `removed` removes it from the cluster',
    PUT: changeMember,
  },
  '/warren/standbys': {
    about: 'Lists the [standbys](operate/standby.md), which keep copies of the cluster at other sites',
    GET: listStandbys,
  },
  '/warren/standbys/take-over': {
    about:
      '`GET` lists the queues that could drop messages during a switchover to a standby; `DELETE` cancels a switchover that still waits for consumers or for its standby',
    GET: previewSwitchover,
    DELETE: cancelSwitchover,
  },
  '/warren/standbys/:standby/take-over': {
    about:
      'Starts a switchover: deliveries stop, clients are disconnected, and the standby catches up and becomes the primary; with `force`, it goes ahead even if messages are still unacknowledged after `wait_ms`',
    POST: switchover,
  },
  '/warren/recover-shard': {
    about:
      'Shows how a `shard` that has lost its majority can be [recovered](operate/recovery.md#recover-a-shard); with `accept_loss`, recovers it, which can lose messages',
    POST: recoverShard,
  },
  '/warren/finish-upgrade': {
    about: 'Enables the new features after an [upgrade](operate/upgrade.md)',
    POST: finishUpgrade,
  },
});
