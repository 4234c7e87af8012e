/** The limits of a stream server and its connections. */
export interface StreamLimits {
  /** The size of a frame after the login. Clients can ask for less. */
  readonly frameBytesMax: number;
  /** The interval of heartbeats that the server proposes; 0: none. */
  readonly heartbeatSeconds: number;
  /** The time for the login; `closeTimeoutMs`: the time in which a client must close its side after the last frame. */
  readonly connectTimeoutMs: number;
  readonly closeTimeoutMs: number;
  readonly outputBytesMax: number;
}

const MIB = 1024 * 1024;

export const DEFAULT_LIMITS: StreamLimits = {
  frameBytesMax: MIB,
  heartbeatSeconds: 60,
  connectTimeoutMs: 10_000,
  closeTimeoutMs: 5_000,
  outputBytesMax: 320 * MIB,
};
