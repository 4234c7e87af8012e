import { type Environment, isServiceLink } from './environment.ts';

/**
 * The variables that RabbitMQ 4.2 reads in `rabbit_env.erl` and in its start script, without those that a node follows. Other variables with
 * their prefix belong to applications, such as RABBITMQ_URL, or to Kubernetes.
 */
const OF_SERVER = `ADVANCED_CONFIG_FILE ALLOW_INPUT BASE BOOT_MODULE CONF_ENV_FILE DBG DEFAULT_ALLOC_ARGS DIST_PORT
  DISTRIBUTION_BUFFER_SIZE ENABLED_PLUGINS ENABLED_PLUGINS_FILE ERLANG_COOKIE FEATURE_FLAGS FEATURE_FLAGS_FILE HOME IGNORE_SIGINT
  KEEP_PID_FILE_ON_EXIT LOG LOGS LOG_BASE MAX_NUMBER_OF_ATOMS MAX_NUMBER_OF_PROCESSES MAX_OPEN_FILES MNESIA_BASE MNESIA_DIR MOTD_FILE
  NODENAME NODE_IP_ADDRESS NODE_ONLY NODE_PORT PID_FILE PLUGINS_DIR PLUGINS_EXPAND_DIR PRODUCT_NAME PRODUCT_VERSION QUORUM_DIR
  SCHEDULER_BIND_TYPE SCHEDULER_BUSY_WAIT_THRESHOLD SERVER_ADDITIONAL_ERL_ARGS SERVER_CODE_PATH SERVER_ERL_ARGS SERVER_START_ARGS
  STREAM_DIR USE_LONGNAME`;
/** The variables of RabbitMQ 3 and its image. */
const EARLIER = `DEFAULT_(USER|PASS)_FILE (MANAGEMENT_)?SSL_(CACERTFILE|CERTFILE|KEYFILE|DEPTH|VERIFY|FAIL_IF_NO_PEER_CERT)
  GENERATED_CONFIG_DIR IO_THREAD_POOL_SIZE SASL_LOGS SCHEMA_DIR UPGRADE_LOG VM_MEMORY_HIGH_WATERMARK`;
const IGNORED = new RegExp(`^RABBITMQ_(${`${OF_SERVER} ${EARLIER}`.split(/\s+/).join('|')})$`);

/** What to use instead of the most common ones. */
const INSTEAD: Readonly<Record<string, string>> = {
  RABBITMQ_DEFAULT_PASS_FILE: 'WARREN_DEFAULT_PASSWORD_FILE',
  RABBITMQ_DIST_PORT: 'WARREN_LISTEN_CLUSTER_PORT',
  RABBITMQ_ERLANG_COOKIE: 'WARREN_SECRET',
  RABBITMQ_MNESIA_BASE: 'WARREN_DATA_DIR',
  RABBITMQ_MNESIA_DIR: 'WARREN_DATA_DIR',
  RABBITMQ_NODENAME: 'WARREN_NODE_NAME',
  RABBITMQ_NODE_IP_ADDRESS: 'WARREN_LISTEN_AMQP_HOSTS',
  RABBITMQ_NODE_PORT: 'WARREN_LISTEN_AMQP_PORT',
  RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: 'rabbitmq.conf',
};

/** Returns a sentence for each variable of RabbitMQ's server that has no effect. It has no value, which may be secret. */
export function ignoredVariables(environment: Environment): string[] {
  return Object.entries(environment)
    .filter(([name, value = '']) => IGNORED.test(name) && value !== '' && !isServiceLink(name, value))
    .map(([name]) => `the variable ${name} has no effect${name in INSTEAD ? `; use ${INSTEAD[name]} instead` : ''}`)
    .sort();
}
