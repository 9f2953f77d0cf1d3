/** Counts what passes over a relayed connection. It has no access to the sockets. */
export interface ProtocolObserver {
  /** What is in progress; null if the protocol does not show it. */
  readonly activity: Activity | null
  fromClient(bytes: Buffer, nowMs: number): void
  fromApp(bytes: Buffer, nowMs: number): void
  /**
   * `isOrderly`: the app sent FIN, which can end a body. Returns whether a waiting client lost a
   * request; null if the protocol does not show it.
   */
  appClosed(nowMs: number, isOrderly: boolean, clientEndedMs: number | null): boolean | null
  /** `leftMs` is when the client stopped waiting. */
  clientClosed(leftMs: number): void
  /** Frees its memory and counts nothing more. */
  stop(): void
}

/**
 * `request`: one that will end by itself. `stream`: only responses that need not end. `answered`:
 * the app sent last, and may or may not have finished.
 */
export type Activity = 'idle' | 'request' | 'stream' | 'answered'
