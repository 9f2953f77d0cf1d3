/** Cancellation, timeout and progress callbacks for a publisher operation that uses the network. */
export interface OperationOptions {
  readonly signal: AbortSignal
  /** Null selects the operation's default timeout. */
  readonly timeoutMs: number | null
  readonly out: {
    progress(activity: string, status: string): void
    /** Receives verbose diagnostics. */
    detail(message: string): void
    /** `forOthers` names the commands in the message that someone else must run. */
    warn(message: string, forOthers?: readonly string[]): void
  }
}

/** The context of an operation shared by `ota-publish` and `upswell/publish`. */
export interface Operation extends OperationOptions {
  /** True validates and reports without storing anything. */
  readonly dryRun: boolean
  readonly out: OperationOptions['out'] & {
    note(message: string): void
    /** Formats an id for a message. */
    id(bytes: Uint8Array): string
  }
}
