import type { MirrorView } from '../../feed/mirror/mirrors.ts'
import type { Failure } from '../../host/diagnostics/failures.ts'
import type { StatusView } from '../../node/views.ts'
import type { BehindView } from './fleet/behind.ts'
import type { MachineView } from './machine.ts'
import type { OwnView } from './own/view.ts'
import type { SlotView } from './slot.ts'

/** What the control socket answers to `status`. */
export interface NodeStatus extends StatusView {
  /** The slot of its invite; null in an open network, or without an invite. */
  readonly slot: SlotView | null
  /** Mirrors of the configuration; absent where there are none. */
  readonly mirrors?: readonly MirrorView[]
  /** The fleet has completed a newer release than what runs here. */
  readonly behind?: BehindView | null
  /** What this machine holds the app to, and what the last shadow found; absent: not asked. */
  readonly machine?: MachineView
  /** Older daemons omit it. */
  readonly failures?: readonly Failure[]
  /** The daemon's own network; null: it is kept new by its package alone. */
  readonly self?: OwnView | null
}
