/** Options and results of operator commands. */

/** `to`: the expected previous release. `acceptLoss`: allow leaving newer data behind. */
export interface RollbackOptions {
  readonly to?: string | null
  readonly acceptLoss?: boolean
}

/** The z32 ids of both releases, and the state generation left behind, if any. */
export interface RollbackResult {
  readonly from: string
  readonly to: string
  readonly leaves: string | null
}

/** The expiry of a hold (null: none) and the operator's reason. */
export interface HoldOptions {
  readonly untilMs: number | null
  readonly reason: string
}

/** The release a command referred to, and whether the command changed anything. */
export interface ChangeResult {
  readonly release: string | null
  readonly changed: boolean
}

export interface ApplyOptions {
  readonly now: boolean
  readonly skipWindow: boolean
}

/** The approved release, and a description of what it still waits for. */
export interface ApplyResult {
  readonly release: string
  readonly waits: string | null
}
