// A program with OpenTelemetry's instrumentation for amqplib, as its documentation sets it up.
// Arguments: the name of the program, the port of a node, the address of the collector, and its task: `publish QUEUE BODY`, or `work QUEUE`.
const { context, propagation, trace } = require('@opentelemetry/api');
const { AsyncLocalStorageContextManager } = require('@opentelemetry/context-async-hooks');
const { W3CTraceContextPropagator } = require('@opentelemetry/core');
const { OTLPTraceExporter } = require('@opentelemetry/exporter-trace-otlp-http');
const { AmqplibInstrumentation } = require('@opentelemetry/instrumentation-amqplib');
const { resourceFromAttributes } = require('@opentelemetry/resources');
const { SimpleSpanProcessor, TracerProvider } = require('@opentelemetry/sdk-trace');

const [name, port, collector, task, queue, body] = process.argv.slice(2);
const exporter = new OTLPTraceExporter({ url: `${collector}/v1/traces` });
const provider = new TracerProvider({
  resource: resourceFromAttributes({ 'service.name': name }),
  spanProcessors: [new SimpleSpanProcessor({ exporter })],
});
trace.setGlobalTracerProvider(provider);
context.setGlobalContextManager(new AsyncLocalStorageContextManager());
propagation.setGlobalPropagator(new W3CTraceContextPropagator());
// Changes the library when it is loaded.
new AmqplibInstrumentation();
const { connect } = require('amqplib');

async function publish(channel) {
  await trace.getTracer(name).startActiveSpan('order', async span => {
    channel.sendToQueue(queue, Buffer.from(body), { messageId: 'order-1' });
    await channel.waitForConfirms();
    span.end();
  });
  await provider.forceFlush();
  process.exit();
}

/** The body says what becomes of each attempt: `fail ok`, for example. */
async function work(channel) {
  await channel.prefetch(1);
  await channel.consume(queue, message => {
    const attempt = message.properties.headers['x-delivery-count'] ?? 0;
    const order = String(message.content).split(' ')[attempt];
    if (order === 'die') process.kill(process.pid, 'SIGKILL');
    if (order === 'fail') channel.reject(message, true);
    else channel.ack(message);
  });
  process.stdout.write('ready\n');
}

connect(`amqp://guest:guest@127.0.0.1:${port}`)
  .then(connection => connection.createConfirmChannel())
  .then(task === 'publish' ? publish : work);
