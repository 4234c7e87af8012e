import type { Command } from './lib/command.ts';

type Files = Readonly<Record<string, () => Promise<readonly Command[]>>>;

/**
 * The headings of `warren help`, and below each the first words of its commands, with their files. A command loads only its own file,
 * because loading all of them takes half a second.
 */
export const HEADINGS: Readonly<Record<string, Files>> = {
  'Run a broker': {
    server: async () => [(await import('./commands/server.ts')).SERVER_COMMAND],
    dev: async () => [(await import('./commands/dev.ts')).DEV_COMMAND],
    testing: async () => [(await import('./commands/testing.ts')).TESTING_COMMAND],
  },
  'Queues and routing': {
    queues: async () => (await import('./commands/queues.ts')).QUEUE_COMMANDS,
    exchanges: async () => (await import('./commands/exchanges.ts')).EXCHANGE_COMMANDS,
    bindings: async () => (await import('./commands/bindings.ts')).BINDING_COMMANDS,
    'trace-route': async () => [(await import('./commands/trace-route.ts')).TRACE_ROUTE_COMMAND],
    topology: async () => [(await import('./commands/topology.ts')).TOPOLOGY_COMMAND],
  },
  Messages: {
    messages: async () => (await import('./commands/messages.ts')).MESSAGE_COMMANDS,
    'dead-letters': async () => (await import('./commands/dead-letters.ts')).DEAD_LETTER_COMMANDS,
    delays: async () => (await import('./commands/delays.ts')).DELAY_COMMANDS,
    schedules: async () => (await import('./commands/schedules.ts')).SCHEDULE_COMMANDS,
    work: async () => [(await import('./commands/work.ts')).WORK_COMMAND],
    tasks: async () => (await import('./commands/tasks.ts')).TASK_COMMANDS,
  },
  Monitoring: {
    status: async () => [(await import('./commands/status.ts')).STATUS_COMMAND],
    connections: async () => (await import('./commands/connections.ts')).CONNECTION_COMMANDS,
    channels: async () => (await import('./commands/channels.ts')).CHANNEL_COMMANDS,
    consumers: async () => (await import('./commands/consumers.ts')).CONSUMER_COMMANDS,
    audit: async () => [(await import('./commands/audit.ts')).AUDIT_COMMAND],
  },
  Cluster: {
    cluster: async () => (await import('./commands/cluster.ts')).CLUSTER_COMMANDS,
  },
  'Users and permissions': {
    users: async () => (await import('./commands/users.ts')).USER_COMMANDS,
    vhosts: async () => (await import('./commands/vhosts.ts')).VHOST_COMMANDS,
    permissions: async () => (await import('./commands/permissions.ts')).PERMISSION_COMMANDS,
    'topic-permissions': async () => (await import('./commands/topic-permissions.ts')).TOPIC_PERMISSION_COMMANDS,
    token: async () => (await import('./commands/token.ts')).TOKEN_COMMANDS,
  },
  'Policies and limits': {
    policies: async () => (await import('./commands/policies.ts')).POLICY_COMMANDS,
    'operator-policies': async () => (await import('./commands/operator-policies.ts')).OPERATOR_POLICY_COMMANDS,
    limits: async () => (await import('./commands/limits.ts')).LIMIT_COMMANDS,
    'shared-limits': async () => (await import('./commands/shared-limits.ts')).SHARED_LIMIT_COMMANDS,
    parameters: async () => (await import('./commands/parameters.ts')).PARAMETER_COMMANDS,
    'global-parameters': async () => (await import('./commands/global-parameters.ts')).GLOBAL_PARAMETER_COMMANDS,
  },
  'Other brokers and databases': {
    shovels: async () => (await import('./commands/shovels.ts')).SHOVEL_COMMANDS,
    federation: async () => (await import('./commands/federation.ts')).FEDERATION_COMMANDS,
    outbox: async () => [(await import('./commands/outbox.ts')).OUTBOX_COMMAND],
    migrate: async () => (await import('./commands/migrate.ts')).MIGRATE_COMMANDS,
  },
  Backup: {
    definitions: async () => (await import('./commands/definitions.ts')).DEFINITION_COMMANDS,
    backup: async () => [(await import('./commands/backup.ts')).BACKUP_COMMAND],
    restore: async () => [(await import('./commands/restore.ts')).RESTORE_COMMAND],
  },
  Tools: {
    drill: async () => [(await import('./commands/drill.ts')).DRILL_COMMAND],
    perf: async () => [(await import('./commands/perf.ts')).PERF_COMMAND],
    completion: async () => [(await import('./completion.ts')).COMPLETION_COMMAND],
  },
};

const FILES: Files = Object.assign({}, ...Object.values(HEADINGS));

/** Returns all commands in the order of `warren help`. */
export async function allCommands(): Promise<readonly Command[]> {
  return (await Promise.all(Object.values(FILES).map(load => load()))).flat();
}

/** Returns the commands that begin with this word. Empty for an unknown word. */
export async function commandsOf(word: string): Promise<readonly Command[]> {
  return Object.hasOwn(FILES, word) ? FILES[word]!() : [];
}

/** Returns the commands of a word that help and completion offer. */
export const offeredCommands = async (word: string): Promise<readonly Command[]> =>
  (await commandsOf(word)).filter(({ isSuperseded }) => !isSuperseded);

/** The first words of all commands. */
export const COMMAND_WORDS: readonly string[] = Object.keys(FILES);

/** Returns the command at the beginning of a command line, and the remaining words. */
export async function findCommand(
  given: readonly string[],
): Promise<{ readonly command: Command; readonly rest: readonly string[] } | undefined> {
  const first = given[0] ?? '';
  const commands = await commandsOf(first);
  for (const words of [2, 1]) {
    const name = [first, ...given.slice(1, words)].join(' ');
    const command = commands.find(candidate => candidate.name === name);
    if (command !== undefined) return { command, rest: given.slice(words) };
  }
  return undefined;
}
