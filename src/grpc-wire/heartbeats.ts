/**
 * An HTTP/2 proxy answers pings itself, so both ends of a stream send empty messages instead. A client asks for them with this metadata,
 * and a node that knows them repeats it in its own.
 */
export const HEARTBEATS = 'warren-heartbeats';
export const HEARTBEAT_MS = 3_000;
