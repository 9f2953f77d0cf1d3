import type { Bytes } from '../base/bytes.ts'
import { isAgain, isBefore } from '../cutover/edges/op.ts'
import { isCrashLoop } from '../cutover/keepalive.ts'
import type { State } from '../cutover/state.ts'
import { metricsOf } from '../rollout/plan/extras.ts'
import { absentFor } from '../rollout/say/absence.ts'
import type { DecideInput, EraFacts, Health, Measured } from '../rollout/decide/input.ts'
import type { RolloutMemory } from '../rollout/decide/memory.ts'
import type { Believed } from '../trust/belief/believed.ts'
import { admittedReleases } from '../trust/belief/order.ts'
import { fromName } from '../trust/names.ts'
import type { NodeOptions, NodeParts } from './ports.ts'
import { measuredSinceMs } from './readings.ts'
import type { Remembered } from './remembered.ts'
import { bytesOf, wishesOf, type Unfit, type Words } from './operator/words.ts'

/** Of 100. */
const [much, nearlyAll] = [34, 67]

/** What the conductor holds when it asks what to do. */
export interface Holdings {
  readonly believed: Believed
  readonly state: State
  readonly memory: RolloutMemory
  readonly remembered: Remembered
  readonly trustSettled: boolean
  readonly words: Words
  readonly unfit: readonly Unfit[]
  readonly eras: EraFacts
}

/** Everything a decision follows from, gathered at one moment. */
export function inputOf(
  parts: Pick<NodeParts, 'pool' | 'wire' | 'readings' | 'responsibility'>,
  options: NodeOptions,
  held: Holdings,
  time: { readonly nowMs: number; readonly steadyMs: number }
): DecideInput {
  const { state, remembered, believed, memory, words } = held
  const { op, pointer } = state
  const { treatment, shadowed, restarted } = remembered
  // Who must not run what is installed has nothing to lose: it takes the next one outside the plan.
  const isParked = pointer !== null && state.parked.includes(pointer.release)
  return {
    nowMs: time.nowMs,
    believed,
    pool: parts.pool,
    memory,
    self: {
      nodeKey: options.pair.key,
      member: parts.pool.seatOf(options.pair.key) !== null,
      platform: options.platform,
      channel: options.channel,
      tier: laterTier(options.tier, parts.responsibility?.() ?? 0),
      level: options.level,
      hold: state.held,
      pinned: named(words.pinned ?? undefined),
      skipped: bytesOf(words.skipped),
      applied: bytesOf(remembered.applied),
      appliedNow: bytesOf(words.now),
      wishes: wishesOf(options, words, held.unfit),
      labels: words.labels,
      daemon: options.daemon,
      attest: options.attest ?? 0,
      eras: held.eras,
      absentFor: absentFor(memory, time.nowMs),
      refusesRestart: options.refusesRestart ?? false
    },
    node: {
      running: isParked ? null : named(pointer?.release),
      previous: named(pointer?.prev?.release),
      schema: pointer === null ? null : Number(pointer.gen.split('-')[0]),
      quarantine: state.quarantine
        .filter(({ active, why, by }) => active || (why === 'host' && by === 'retry'))
        .map(({ release, why, code, nextMs, active, tries }) => ({
          release: fromName(release),
          why,
          // its next try is due: whether there is one more the plan of the release says
          retryAtMs: active ? nextMs : time.nowMs,
          tries,
          cannotBuild: code === 'cannot-build'
        })),
      staged: op?.state === 'waiting' && op.turn === 'no' ? named(op.release) : null,
      busy: isBusy(state) ? named(op?.release) : null,
      treatment: treatment && { ...treatment, release: fromName(treatment.release) },
      shadowed: shadowed && { ...shadowed, release: fromName(shadowed.release) },
      restarted,
      health: healthOf(state),
      // figures are wanted at an enrolment and at the end of a bake: they are made only then
      get metrics() {
        return metricsHere(parts.readings, options.channel, held)
      }
    },
    network: {
      peers: parts.wire.peers().length,
      settledSince: (sinceMs) => parts.wire.settled(time.steadyMs - (time.nowMs - sinceMs)),
      coverage: (release, resume) => parts.wire.coverage(release, resume),
      clockSkewMs: parts.wire.clockSkewMs(),
      trustSettled: held.trustSettled
    }
  }
}

/** How the app fares while no other version is beside it or on trial. */
function healthOf({ op, pointer, slots, live }: State): Health | null {
  const slot = slots[live]
  const isTold = op !== null && changing.includes(op.state)
  if (isTold || slot === null || slot.release !== pointer?.release) return null
  const loopedMs = isCrashLoop(slot.exits) ? (slot.exits.at(-1) ?? null) : null
  return { loopedMs, isBad: slot.status === 'bad' }
}

/** States of an upgrade in which its own result says how it went. */
const changing = ['cutover', 'trial', 'committed', 'back', 'stuck']

/** What the newest release of the channel asks for, as the app here reported it. */
function metricsHere(
  readings: NodeParts['readings'],
  channel: string,
  { believed, memory, state }: Holdings
): Measured | null {
  const [newest] = admittedReleases(believed, channel)
  const running = state.pointer?.release
  if (readings === undefined || newest === undefined || running === undefined) return null
  const specs = metricsOf(newest.body.policy) ?? []
  return readings.measure(specs, { running, sinceMs: measuredSinceMs(memory) })
}

/** Who carries much goes one stage later, who carries nearly all two, whatever operators say. */
export function laterTier(tier: 0 | 1 | 2, responsibility: number): 0 | 1 | 2 {
  if (tier === 2 || responsibility >= nearlyAll) return 2
  return tier === 1 || responsibility >= much ? 1 : 0
}

function named(name: string | undefined): Bytes | null {
  return name === undefined ? null : fromName(name)
}

/** An upgrade is past waiting: what it does cannot be asked for again. */
function isBusy({ op }: State): boolean {
  if (op === null) return false
  if (isAgain(op)) return true
  if (op.state === 'stuck') return false
  return !isBefore(op.state, 'snapshot') || (op.state === 'waiting' && op.turn !== 'no')
}
