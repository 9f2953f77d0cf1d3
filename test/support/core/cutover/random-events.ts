/**
 * Gives one node's cutover random failures, recoveries, commands and restarts. The rule: the row of
 * the table of blame that a step logs is what the step does.
 */
import { createHash } from 'node:crypto'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { Event } from '../../../../lib/core/cutover/events.ts'
import type { CutoverState, HandoverPlan } from '../../../../lib/core/cutover/state.ts'
import type { Step } from '../../../../lib/core/cutover/step-builder.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import {
  installed,
  releaseA,
  releaseB,
  releaseC,
  SimulatedHost,
  upgrade
} from './simulated-host.ts'

export interface RandomEventsResult {
  readonly violation: string | null
  /** Of every journal line and command, with its time. The logged rows are left out. */
  readonly hash: string
  /** The rows that were logged, and the kinds of failure state that were reached. */
  readonly reached: ReadonlySet<string>
}

const eventsPerRun = 60
const plans: readonly Partial<HandoverPlan>[] = [
  {},
  { warmMs: 0, observeMs: 20 * SECOND },
  { handover: 'exclusive' },
  { handover: 'exclusive', warmMs: 0, observeMs: 20 * SECOND },
  { handover: 'exclusive', transition: true, back: 'none' }
]

export function playRandomEvents(seed: number): RandomEventsResult {
  const random = new SeededRandom(seed)
  const pick = <const T>(...values: readonly T[]): T =>
    values[Math.floor(random.next() * values.length)]!
  const rules = { plan: pick(...plans), ...pick({}, {}, { releaseCommand: 'done' }) }
  const sim = pick(true, true, true, false) ? installed(releaseA, rules) : new SimulatedHost(rules)
  const hash = createHash('sha256')
  const reached = new Set<string>()
  let violation: string | null = null
  sim.onStep = (before, step) => {
    const { lines, commands, decisions, state } = step
    if (lines.length + commands.length > 0)
      hash.update(JSON.stringify([sim.nowMs, lines, commands]))
    for (const { row } of decisions) reached.add(row.name)
    if (state.failure !== null) reached.add(state.failure.kind)
    violation ??= mismatchOf(before, step)
    // The host keeps every state for other tests.
    sim.states.length = 0
  }
  const actions = actionsOn(sim, pick, pick(true, false, false))
  upgrade(sim, releaseB)
  for (let left = eventsPerRun; left > 0; left--) {
    pick(...actions)()
    sim.advance(pick(0, SECOND, 5 * SECOND, 40 * SECOND, 2 * MINUTE))
  }
  return { violation, hash: hash.digest('hex').slice(0, 16), reached }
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

const leaving = new Set(['roll-back', 'test-previous'])
const staying = new Set(['wait', 'keep', 'hold', 'restart', 'test-beside', 'test-instead'])
const processFailures = new Set(['exit', 'crash-loop', 'watchdog', 'health', 'start-timeout'])
/** These rows end a trial, and leave it to the next row whether a rollback follows. */
const endsTrial = (name: string): boolean => /^exit-|-in-trial$|last-start$|used-up$/.test(name)

function mismatchOf(before: CutoverState, { state, decisions }: Step): string | null {
  const { op, pointer } = state
  const rows = decisions.map(({ row }) => row)
  const beginsRollback = op?.state === 'back' && before.op?.state !== 'back'
  const isJudged = beginsRollback && processFailures.has(op.reason ?? '')
  if (isJudged && !leaving.has(rows.at(-1)?.action ?? ''))
    return `a rollback begins after ${rows.at(-1)?.name ?? 'no row'}`
  const last = rows.at(-1)
  if (last !== undefined && staying.has(last.action) && beginsRollback)
    return `${last.name} is logged, and a rollback begins`
  for (const { release, row } of decisions) {
    const stays = pointer?.release === release && op?.state !== 'back' && !op?.next
    const isEnded = endsTrial(row.name) && op?.state !== 'trial'
    if (leaving.has(row.action) && stays && !isEnded)
      return `${row.name} is logged, and the release stays`
  }
  const isChecking = state.failure?.kind === 'checking-old-version'
  if (isChecking && (last?.action === 'judge' || last?.action === 'retry') && !before.failure)
    return `${last.name} is logged, and the node observes the old version`
  return op?.state === 'stuck' && state.failure === null ? 'an op is stuck without a failure' : null
}
