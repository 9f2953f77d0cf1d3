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

/** Thresholds on the responsibility scale of 0 to 100. */
const [tier1Threshold, tier2Threshold] = [34, 67]

/** The node state that a rollout decision reads. */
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

/** Builds the input for a rollout decision. */
export function inputOf(
  parts: Pick<NodeParts, 'pool' | 'wire' | 'readings' | 'responsibility'>,
  options: NodeOptions,
  current: Holdings,
  time: { readonly nowMs: number; readonly steadyMs: number }
): DecideInput {
  const { state, remembered: persisted, believed, memory, words: overrides } = current
  const { op, pointer } = state
  const { treatment, shadowed, restarted } = persisted
  // A parked node is not serving, so it takes the next release as a first install.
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
      pinned: toId(overrides.pinned ?? undefined),
      skipped: bytesOf(overrides.skipped),
      applied: bytesOf(persisted.applied),
      appliedNow: bytesOf(overrides.now),
      wishes: wishesOf(options, overrides, current.unfit),
      labels: overrides.labels,
      daemon: options.daemon,
      attest: options.attest ?? 0,
      eras: current.eras,
      absentFor: absentFor(memory, time.nowMs),
      refusesRestart: options.refusesRestart ?? false
    },
    node: {
      running: isParked ? null : toId(pointer?.release),
      previous: toId(pointer?.prev?.release),
      schema: pointer === null ? null : Number(pointer.gen.split('-')[0]),
      quarantine: state.quarantine
        .filter(({ active, why, by }) => active || (why === 'host' && by === 'retry'))
        .map(({ release, why, code, nextMs, active, tries }) => ({
          release: fromName(release),
          why,
          // The retry is due; the release's plan decides whether it is allowed.
          retryAtMs: active ? nextMs : time.nowMs,
          tries,
          cannotBuild: code === 'cannot-build'
        })),
      staged: op?.state === 'waiting' && op.turn === 'no' ? toId(op.release) : null,
      busy: isBusy(state) ? toId(op?.release) : null,
      treatment: treatment && { ...treatment, release: fromName(treatment.release) },
      shadowed: shadowed && { ...shadowed, release: fromName(shadowed.release) },
      restarted,
      health: appHealth(state),
      // Computed lazily: needed only at enrolment and at the end of a bake.
      get metrics() {
        return localMetrics(parts.readings, options.channel, current)
      }
    },
    network: {
      peers: parts.wire.peers().length,
      settledSince: (sinceMs) => parts.wire.settled(time.steadyMs - (time.nowMs - sinceMs)),
      coverage: (release, resume) => parts.wire.coverage(release, resume),
      clockSkewMs: parts.wire.clockSkewMs(),
      trustSettled: current.trustSettled
    }
  }
}

/** The app's health; null during a handover, trial or rollback. */
function appHealth({ op, pointer, slots, live }: State): Health | null {
  const slot = slots[live]
  const isSwitching = op !== null && switchingStates.includes(op.state)
  if (isSwitching || slot === null || slot.release !== pointer?.release) return null
  const loopedMs = isCrashLoop(slot.exits) ? (slot.exits.at(-1) ?? null) : null
  return { loopedMs, isBad: slot.status === 'bad' }
}

/** States in which health is reported through the upgrade's result instead. */
const switchingStates = ['cutover', 'trial', 'committed', 'back', 'stuck']

/** Local measurements of the metrics that the channel's newest release lists. */
function localMetrics(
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

/** Raises the configured tier to at least 1 from responsibility 34, and to 2 from 67. */
export function laterTier(tier: 0 | 1 | 2, responsibility: number): 0 | 1 | 2 {
  if (tier === 2 || responsibility >= tier2Threshold) return 2
  return tier === 1 || responsibility >= tier1Threshold ? 1 : 0
}

function toId(name: string | undefined): Bytes | null {
  return name === undefined ? null : fromName(name)
}

/** Whether an upgrade is past the waiting state and must not be requested again. */
function isBusy({ op }: State): boolean {
  if (op === null) return false
  if (isAgain(op)) return true
  if (op.state === 'stuck') return false
  return !isBefore(op.state, 'snapshot') || (op.state === 'waiting' && op.turn !== 'no')
}
