import { toHex, type Bytes } from '../base/bytes.ts'
import { rolloutsOf } from '../crowd/rollouts.ts'
import type { State } from '../cutover/state.ts'
import type { LauncherView } from '../host/launcher/config.ts'
import type { Moment } from '../rollout/decide/against.ts'
import type { Decision } from '../rollout/decide/decision.ts'
import type { NodeOptions, NodeParts } from './ports.ts'
import type { Remembered } from './remembered.ts'
import type { EraView, FetchView } from './views.ts'
import type { Unfit, Words } from './operator/words.ts'

/** The node state from which `status` and `why` are built. */
export interface Shown {
  readonly options: NodeOptions
  readonly moment: Moment
  readonly state: State
  readonly remembered: Remembered
  readonly words: Words
  readonly unfit: readonly Unfit[]
  readonly decision: Decision | null
  readonly launcher: LauncherView
  readonly wire: Pick<NodeParts['wire'], 'peers' | 'address'>
  readonly member: boolean
  /** Number of slots claimed by two keys, whose evidence is not counted. */
  readonly doubled: number
  readonly alarms: readonly string[]
  /** Progress of the current download, or null. */
  readonly coming: FetchView | null
  /** Descriptions of disk space shortfalls, by release id. */
  readonly lacks: ReadonlyMap<string, string>
  readonly eras?: readonly EraView[]
  /** Digest of the live state generation, if it was read. */
  readonly stateDigest?: string | null
}

/** Whether the node or the release has level `notify`, which prevents installation. */
export function tellsOnly({ moment, options }: Shown, id: Bytes): boolean {
  const releaseLevel = rolloutsOf(moment.believed).get(toHex(id))?.policy.how.level
  return options.level === 'notify' || releaseLevel === 'notify'
}
