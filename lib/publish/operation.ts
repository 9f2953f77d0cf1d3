/** Cancellation, timeout and progress callbacks for a publisher operation that uses the network. */
export interface OperationOptions {
  readonly signal: AbortSignal
  /** Null selects the operation's default timeout. */
  readonly timeoutMs: number | null
  readonly out: {
    progress(activity: string, status: string): void
    /** Receives verbose diagnostics. */
    detail(message: string): void
    warn(message: string): void
  }
}
