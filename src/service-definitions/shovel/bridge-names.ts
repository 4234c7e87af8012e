/** The name of the connections that all bridges of a node share. */
export const BRIDGES_CONNECTION = 'Bridges of Warren';
export const isBridgeConnection = (name: string): boolean => name === BRIDGES_CONNECTION;

export const BRIDGE_CONSUMER = 'warren-bridge';
/** The prefix of the exchange; the name of the queue follows. */
export const BRIDGE_EXCHANGE = 'warren-bridge.';
