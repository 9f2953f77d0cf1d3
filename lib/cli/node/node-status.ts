import type { MirrorView } from '../../feed/mirror/mirrors.ts'
import type { Failure } from '../../host/diagnostics/failures.ts'
import type { StatusView } from '../../node/views.ts'
import type { BehindView } from './fleet/behind.ts'
import type { DeploymentView } from './machine.ts'
import type { SelfUpdateView } from './own/view.ts'
import type { SlotView } from './slot.ts'

/** The response to `GET /status` on the control socket. */
export interface NodeStatus extends StatusView {
  /** Null in an open network or without an invite. */
  readonly slot: SlotView | null
  /** The configured mirrors, if any. */
  readonly mirrors?: readonly MirrorView[]
  /** Set if the fleet has completed a newer release than the running one. */
  readonly behind?: BehindView | null
  /** The app's isolation, limits and last shadow report. */
  readonly machine?: DeploymentView
  /** Older daemons omit it. */
  readonly failures?: readonly Failure[]
  /** Null if self-update is not configured. */
  readonly self?: SelfUpdateView | null
}
