<?php
// Publishes a job and works on the queue of docs/use/connect.md; `work` is your function that does a job.
require_once 'vendor/autoload.php';

use PhpAmqpLib\Connection\AMQPStreamConnection;
use PhpAmqpLib\Message\AMQPMessage;

$node = fn ($host) => ['host' => $host, 'port' => 5672, 'user' => 'shop', 'password' => 'secret'];
$connection = AMQPStreamConnection::create_connection(array_map($node, ['10.0.0.1', '10.0.0.2', '10.0.0.3']));
$channel = $connection->channel();
$channel->confirm_select();
$channel->set_nack_handler(fn () => throw new Exception('the broker refused the job'));
$channel->basic_publish(new AMQPMessage('one', ['delivery_mode' => 2]), '', 'jobs');
$channel->wait_for_pending_acks(10);

pcntl_async_signals(true);
pcntl_signal(SIGTERM, fn () => $channel->stopConsume());
$channel->basic_qos(0, 10, false);
$channel->basic_consume('jobs', '', false, false, false, false, function ($message) use ($channel) {
    try {
        work($message->body);
    } catch (Throwable $error) {
        $channel->basic_publish(new AMQPMessage($error->getMessage()), '', "amq.reason.{$message->getDeliveryTag()}"); // why it failed
        return $message->reject(); // retry later
    }
    $message->ack();
});
$channel->consume();
$connection->close();
