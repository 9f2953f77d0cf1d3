/** The dependencies and directory layout shared by all publisher operations. */
import type { Clock, Random, Disk } from '../core/base/ports.ts'
import type { Trust } from '../core/records/authority/trust.ts'
import type { BoxPair } from '../core/trust/private/box.ts'

/** All paths are absolute. */
export interface PublisherPaths {
  /** Encrypted keys and their signing journals. */
  readonly keys: string
  /** Accepted statements (`trusted/`), pending statements and the join string. */
  readonly home: string
  /** Hypercores for local feeds and trees. Never copy it: a second writer would fork the feeds. */
  readonly store: string
  /** Seeds of local feeds. They carry no authority, so `commit` needs no passphrase. */
  readonly feeds: string
  /** Metadata about packed folders. */
  readonly packs: string
  /** Trees unpacked from an archive or a single executable. */
  readonly laid: string
  /** Locally signed trusts, used to show labels and thresholds before they are adopted. */
  readonly drafts: string
}

export interface PublisherContext {
  readonly disk: Disk
  readonly random: Random
  readonly clock: Clock
  readonly paths: PublisherPaths
  /** Opens a signer's key for reading private releases. Absent if the caller cannot ask for one. */
  readonly openReader?: (trust: Trust) => Promise<BoxPair>
}

/** Layout with everything in one folder (`--home`). */
export function pathsInHome(home: string): PublisherPaths {
  return publisherPaths(`${home}/keys`, home)
}

/** Layout with keys stored apart from the state. */
export function publisherPaths(keys: string, home: string): PublisherPaths {
  return {
    keys,
    home,
    store: `${home}/store`,
    feeds: `${home}/feeds`,
    packs: `${home}/packs`,
    laid: `${home}/laid`,
    drafts: `${home}/drafts`
  }
}

/** Cancellation, timeout and progress callbacks for a publisher operation that uses the network. */
export interface OperationOptions {
  readonly signal: AbortSignal
  /** Null selects the operation's default timeout. */
  readonly timeoutMs: number | null
  readonly out: {
    progress(activity: string, status: string, isLong?: boolean): void
    /** Receives verbose diagnostics. */
    detail(message: string): void
    /** `forOthers` names the commands in the message that someone else must run. */
    warn(message: string, forOthers?: readonly string[]): void
    /** A warning that stays out of a command's JSON output. */
    warnOnStderr?(message: string, forOthers?: readonly string[]): void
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
