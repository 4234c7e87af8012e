/** The release of RabbitMQ that clients and tools see. It determines which features they use. */
export const RABBITMQ_VERSION = '3.10.8';
/** For clients of AMQP 1.0: those of RabbitMQ use filters in SQL and direct replies from 4.2 on, and wait for notifications from 4.3 on. */
export const RABBITMQ_VERSION_FOR_AMQP10 = '4.2.0';
/** For clients of the stream protocol, which use filters and create super streams from 3.13 on. */
export const RABBITMQ_VERSION_FOR_STREAMS = '4.2.0';
