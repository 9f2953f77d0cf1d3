/**
 * What the stop guard needs from the network and the host. The guard limits how many members (nodes) of a
 * cluster may stop their app at once.
 */
import type { Bytes } from '../../../core/base/bytes.ts'
import type { Random } from '../../../core/base/ports.ts'
import type { ProgressReading } from '../../../core/records/measurement.ts'
import type { GroupExchange } from '../../../net/gossip/status/group-exchange.ts'
import type { HookPort } from './before-hook.ts'

/** A release's `handover.maxUnavailable` and `handover.groupBy`. */
export interface StopLimit {
  readonly maxUnavailable: number
  readonly groupBy: string | null
  /** `handover.warm` plus `handover.observe`. */
  readonly trialMs?: number
}

export interface GroupPort {
  readonly random: Random
  /** The operator's `hooks.idle` and `hooks.before`. */
  readonly hook?: HookPort
  readonly exchange: Pick<GroupExchange, 'serve' | 'request' | 'answer'>
  /** Null if the unpacked release sets no limit. Rejects if its `ota.json` cannot be read. */
  limitOf(release: string): Promise<StopLimit | null>
  /** The names of the unpacked release's readings with `"progress": true`. */
  progressOf?(release: string): Promise<readonly string[]>
  /** Sets the listener that gets each scrape of those readings. */
  onProgress?(listener: (release: string, readings: readonly ProgressReading[]) => void): void
  /** Whether the latest probe has failed. The app counts as failing only after `health.badFor`. */
  hasFailedProbe(): boolean
  /** For how long the app's process has passed every probe; null if that is not known. */
  passingForMs?(): number | null
  /** Called while a stop waits for a repair, or a restart for a busy machine. `reason` is for the operator. */
  onBlocked(reason: string): void
  /** Whether a member's status says that its app has crashed lately. */
  hasCrashed?(key: Bytes): boolean
  /** Whether a member cannot answer, because it runs the library. */
  isOutdated(key: Bytes): boolean
}
