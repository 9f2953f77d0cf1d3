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

/** Everything that is shown, gathered by the conductor at one moment. */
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
  /** Slots that two keys claim: nobody speaks for them. */
  readonly doubled: number
  readonly alarms: readonly string[]
  /** Bytes that come in now; null: none do. */
  readonly coming: FetchView | null
  /** What the disk lacks, by the name of the release. */
  readonly lacks: ReadonlyMap<string, string>
  /** Absent: nobody looked. */
  readonly eras?: readonly EraView[]
  /** Of the state in use; absent: nobody looked. */
  readonly stateDigest?: string | null
}

/** Level `notify`, here or in the release: nothing is installed, whatever its turn. */
export function tellsOnly({ moment, options }: Shown, id: Bytes): boolean {
  const asked = rolloutsOf(moment.believed).get(toHex(id))?.policy.how.level
  return options.level === 'notify' || asked === 'notify'
}
