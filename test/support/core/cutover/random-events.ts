/**
 * Gives one node's cutover random failures, recoveries, commands and restarts. The simulated host
 * throws if one of its invariants is broken, for example by two writers. So does a step that logs one
 * decision and takes another.
 */
import { createHash } from 'node:crypto'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { Event } from '../../../../lib/core/cutover/events.ts'
import type { HandoverPlan } from '../../../../lib/core/cutover/state.ts'
import type { Step } from '../../../../lib/core/cutover/step-builder.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { checkDecisions } from './decision-checker.ts'
import {
  installed,
  releaseA,
  releaseB,
  releaseC,
  SimulatedHost,
  upgrade
} from './simulated-host.ts'

const eventsPerRun = 60
const plans: readonly Partial<HandoverPlan>[] = [
  {},
  { warmMs: 0, observeMs: 20 * SECOND },
  { handover: 'exclusive' },
  { handover: 'exclusive', warmMs: 0, observeMs: 20 * SECOND },
  { handover: 'exclusive', transition: true, back: 'none' }
]

/** Returns a hash of every journal line and command, with its time. `onStep` sees each step. */
export function playRandomEvents(seed: number, onStep?: (step: Step) => void): string {
  const random = new SeededRandom(seed)
  const pick = <const T>(...values: readonly T[]): T =>
    values[Math.floor(random.next() * values.length)]!
  const rules = { plan: pick(...plans), ...pick({}, {}, { releaseCommand: 'done' }) }
  const sim = pick(true, true, true, false) ? installed(releaseA, rules) : new SimulatedHost(rules)
  const hash = createHash('sha256')
  sim.onStep = (before, step) => {
    const { lines, commands } = step
    checkDecisions(before, step)
    onStep?.(step)
    if (lines.length + commands.length > 0)
      hash.update(JSON.stringify([sim.nowMs, lines, commands]))
    // The host keeps every state for other tests.
    sim.states.length = 0
  }
  const actions = actionsOn(sim, pick, pick(true, false, false))
  upgrade(sim, releaseB)
  for (let left = eventsPerRun; left > 0; left--) {
    pick(...actions)()
    sim.advance(pick(0, SECOND, 5 * SECOND, 40 * SECOND, 2 * MINUTE))
  }
  return hash.digest('hex')
}

type Pick = <const T>(...values: readonly T[]) => T

function actionsOn(sim: SimulatedHost, pick: Pick, isMember: boolean): readonly (() => void)[] {
  const send = (event: Event): void => sim.dispatch(event)
  const flag = (): boolean => pick(true, false, false)
  const start = () => pick('healthy', 'healthy', 'exit', 'exit', 'timeout', 'silent')
  const ofProcess = (tag: 'exited' | 'unhealthy' | 'healthy' | 'watchdog') => (): void => {
    const slot = pick(sim.state.live, sim.state.live, 'a', 'b')
    const cause = pick({}, {}, {}, { loggedConnectionError: true }, { fault: 'mount' })
    if (sim.procs[slot]?.role !== 'primary') return
    if (tag === 'exited') sim.kill(slot)
    if (tag === 'exited') send({ tag, slot, restarting: false, ...cause })
    else send(tag === 'unhealthy' ? { tag, slot, ...cause } : { tag, slot })
  }
  const breakStarts = (): void => {
    sim.rules = { ...sim.rules, start: { [releaseA]: start(), [releaseB]: start() } }
  }
  const find = (): void => {
    const { live, slots } = sim.state
    const process = pick('worker', 'worker', 'web')
    const finding = pick(
      undefined,
      { status: 'unready', process, reason: 'health' },
      { status: 'crashing', process, reason: 'crash-loop', runMs: pick(0, MINUTE) },
      { status: 'crashing', process, reason: pick('crash-loop', 'baseline-bad', 'neighbour') }
    )
    const facts = { isRecent: !flag(), loggedConnectionError: flag(), hasHostFault: flag() }
    send({ tag: 'process-finding', live, release: slots[live]?.release ?? '', finding, facts })
  }
  const answer = (): void => {
    const outageFixes = pick([], [], [], [releaseB])
    const facts = { outageFixes, sharesOutage: flag(), needsFix: false }
    send({ tag: 'group', group: { verdict: pick('open', 'own', 'lasting'), ...facts } })
  }
  const command = (): void => {
    const release = releaseB
    send(
      pick<Event>(
        { tag: 'completed', release },
        { tag: 'completed', release },
        { tag: 'worked-elsewhere', release },
        { tag: 'apply', release },
        { tag: 'clear', release },
        { tag: 'conversion', release },
        { tag: 'floor', noRollbackTo: pick([], [releaseA]) },
        { tag: 'analysis', release, action: 'roll-back' },
        { tag: 'fleet-rollback', release, atMs: sim.nowMs, why: 'aborted' },
        { tag: pick('keep', 'rollback') }
      )
    )
  }
  return [
    ...(['exited', 'exited', 'unhealthy', 'unhealthy', 'healthy'] as const).map(ofProcess),
    ...(isMember ? [answer, answer, () => send({ tag: 'roll-back-trial' })] : []),
    () => pick(ofProcess('watchdog'), () => sim.restart(flag()))(),
    () => upgrade(sim, pick(releaseB, releaseB, releaseB, releaseB, releaseC)),
    breakStarts,
    breakStarts,
    find,
    find,
    command,
    command
  ]
}
