// Translation of rollout decisions into cutover events. Events are applied to the real state
// machine, and repeating a decision must produce no more of them.
import test from 'brittle'
import { assert, constantFrom, property, record, subarray } from 'fast-check'
import type { Bytes } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import type { Event } from '../../../../lib/core/cutover/events.ts'
import { emptyState } from '../../../../lib/core/cutover/journal-replay.ts'
import type { CutoverState } from '../../../../lib/core/cutover/state.ts'
import { step } from '../../../../lib/core/cutover/state-machine.ts'
import { cutoverEvents } from '../../../../lib/daemon/node/cutover-events.ts'
import type { Release } from '../../../../lib/core/records/authority/release.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import type { RolloutAction, Decision } from '../../../../lib/core/rollout/state/decision.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import { emptyTrustState } from '../../../../lib/core/trust/state/derive-state.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import {
  foundNetwork,
  idOfStatement,
  makeControl,
  makeRelease,
  signControl,
  signRelease,
  testNowMs
} from '../../../support/core/statements.ts'
import { SimulatedHost, installed, upgrade } from '../../../support/core/cutover/simulated-host.ts'
import { admitAll } from '../../../support/core/role-evidence.ts'

const network = foundNetwork()

function release(seq: number, fields: Partial<Release> = {}): Statement {
  return signRelease(network.id, makeRelease(network.id, { seq, label: `r${seq}`, ...fields }))
}

const statements = [release(2), release(3), release(4)] as const
const ids = statements.map(idOfStatement) as unknown as readonly [Bytes, Bytes, Bytes]
const names = ids.map((id) => toZ32(id)) as unknown as readonly [string, string, string]
const [idA, idB, idC] = ids
const [nameA, nameB, nameC] = names

function trustStateOf(...more: readonly Statement[]): TrustState {
  return admitAll(emptyTrustState(network.id), [network.first, ...statements, ...more])
}

const plain = trustStateOf()

interface DecisionFields {
  readonly act?: RolloutAction
  readonly halted?: readonly Bytes[]
  readonly completed?: readonly Bytes[]
}

function decision({ act, halted = [], completed = [] }: DecisionFields): Decision {
  const wait: RolloutAction = { tag: 'wait', untilMs: null }
  // Only these fields of a decision are read.
  return { act: act ?? wait, halted, completed, wanted: [] } as unknown as Decision
}

function eventsFor(
  fields: DecisionFields,
  state: CutoverState,
  trustState = plain
): readonly Event[] {
  return cutoverEvents(decision(fields), state, trustState)
}

/** Applies a decision's events and returns their tags. Throws if any is ignored. */
function apply(sim: SimulatedHost, fields: DecisionFields, trustState = plain): readonly string[] {
  const events = eventsFor(fields, sim.state, trustState)
  for (const event of events) sim.dispatch(event)
  if (sim.ignored.length > 0) throw new Error(`ignored: ${JSON.stringify(sim.ignored)}`)
  return events.map(({ tag }) => tag)
}

/** A machine on release A, with B fetched beside it and waiting for its turn. */
function waiting(): SimulatedHost {
  const sim = installed(nameA)
  sim.dispatch({ tag: 'set-target', release: nameB, kind: 'code' })
  return sim
}

/** A machine that went from A to B, and committed. */
function upgraded(): SimulatedHost {
  const sim = installed(nameA)
  upgrade(sim, nameB)
  sim.advance(HOUR)
  return sim
}

test('waiting, fetching the running release or rolling back another emits nothing', (t) => {
  const sim = installed(nameA)
  t.alike(eventsFor({}, sim.state), [])
  t.alike(eventsFor({ act: { tag: 'fetch', release: idA } }, sim.state), [])
  t.alike(
    eventsFor({ act: { tag: 'rollback', release: idB, atMs: 0, why: 'halted' } }, sim.state),
    []
  )
})

test('the release is requested once', (t) => {
  const sim = installed(nameA)
  const act: RolloutAction = { tag: 'fetch', release: idB }
  t.alike(eventsFor({ act }, sim.state), [{ tag: 'set-target', release: nameB, kind: 'code' }])
  t.alike(apply(sim, { act }), ['set-target'])
  t.alike(apply(sim, { act }), [])
})

test('fetching another release supersedes the waiting one', (t) => {
  const sim = waiting()
  const act: RolloutAction = { tag: 'fetch', release: idC }
  t.alike(apply(sim, { act }), ['superseded', 'set-target'])
  t.is(sim.state.op?.release, nameC)
})

test('no other release is requested during a handover', (t) => {
  const sim = installed(nameA)
  upgrade(sim, nameB)
  t.is(sim.state.op?.state, 'trial')
  t.alike(eventsFor({ act: { tag: 'fetch', release: idC } }, sim.state), [])
})

test('upgrade fetches a missing release, then starts its cutover', (t) => {
  const sim = installed(nameA)
  const act: RolloutAction = { tag: 'upgrade', release: idB, ground: 'turn', first: false }
  t.alike(apply(sim, { act }), ['set-target'])
  t.alike(apply(sim, { act }), ['upgrade'])
  t.alike(apply(sim, { act }), [])
  t.is(sim.serving, nameB)
})

test('a retry first lifts the local quarantine', (t) => {
  const sim = installed(nameA, { start: { [nameB]: 'exit' } })
  upgrade(sim, nameB)
  const act: RolloutAction = { tag: 'upgrade', release: idB, ground: 'turn', first: false }
  t.alike(apply(sim, { act }), ['retry', 'set-target'])
  t.is(sim.state.op?.state, 'waiting')
})

test('a halt drops a waiting release and is recorded even if never fetched (S78)', (t) => {
  const sim = waiting()
  const halted = [idB]
  t.alike(eventsFor({ halted }, sim.state), [{ tag: 'halted', release: nameB, why: 'halted' }])
  apply(sim, { halted })
  t.is(sim.state.op, null)
  t.alike(apply(sim, { halted }), [], 'recorded once')
  const other = installed(nameA)
  t.alike(apply(other, { halted: [idB, idC] }), ['halted', 'halted'])
  t.alike(apply(other, { halted: [idB, idC] }), [])
})

test('an abort is distinguished from a halt', (t) => {
  const abort = signControl(network.id, makeControl(network.id, idB, { action: 'abort' }))
  const [order] = eventsFor({ halted: [idB] }, installed(nameA).state, trustStateOf(abort))
  t.alike(order, { tag: 'halted', release: nameB, why: 'aborted' })
})

test('a halted running release gets one rollback', (t) => {
  const sim = upgraded()
  const atMs = sim.nowMs + MINUTE
  const fields: DecisionFields = {
    halted: [idB],
    act: { tag: 'rollback', release: idB, atMs, why: 'halted' }
  }
  t.alike(apply(sim, fields), ['fleet-rollback'])
  t.alike(apply(sim, fields), [])
  sim.advance(2 * MINUTE)
  t.is(sim.serving, nameA)
  t.alike(apply(sim, { halted: [idB] }), [])
})

test('a stuck release gets no rollback', (t) => {
  const sim = new SimulatedHost()
  upgrade(sim, nameA)
  sim.dispatch({ tag: 'unhealthy', slot: 'a' })
  t.is(sim.state.op?.state, 'stuck')
  const atMs = sim.nowMs
  const act: RolloutAction = { tag: 'rollback', release: idA, atMs, why: 'aborted' }
  t.alike(eventsFor({ halted: [idA], act }, sim.state), [])
})

test('lifting a halt ends its quarantine and cancels a pending rollback', (t) => {
  const noted = installed(nameA)
  apply(noted, { halted: [idB] })
  t.alike(eventsFor({}, noted.state), [{ tag: 'resume', release: nameB, by: 'quorum' }])
  t.alike(apply(noted, {}), ['resume'])
  t.alike(apply(noted, {}), [])
  const going = upgraded()
  const atMs = going.nowMs + HOUR
  apply(going, { halted: [idB], act: { tag: 'rollback', release: idB, atMs, why: 'halted' } })
  t.alike(apply(going, {}), ['resume'])
  t.is(going.state.scheduledRollback, null)
  t.alike(apply(going, {}), [])
})

test('the fleet does not lift a local quarantine (S78)', (t) => {
  const sim = installed(nameA, { start: { [nameB]: 'exit' } })
  upgrade(sim, nameB)
  t.alike(apply(sim, {}), [])
  t.is(sim.state.quarantine[0]?.active, true)
})

test('completion applies to a running release and to one that failed once', (t) => {
  const sim = upgraded()
  t.alike(apply(sim, { completed: [idB] }), ['completed'])
  t.is(sim.state.lastGood, nameB)
  t.alike(apply(sim, { completed: [idB] }), [])
  const failed = installed(nameA, { start: { [nameB]: 'exit' } })
  upgrade(failed, nameB)
  t.alike(apply(failed, { completed: [idB] }), ['completed'])
  t.is(failed.state.quarantine[0]?.active, false)
  upgrade(failed, nameB)
  t.alike(eventsFor({ completed: [idB] }, failed.state), [], 'no third attempt')
})

test('completion does not reverse an operator rollback', (t) => {
  const sim = upgraded()
  sim.dispatch({ tag: 'rollback' })
  t.is(sim.serving, nameA)
  t.alike(eventsFor({ completed: [idB] }, sim.state), [])
})

test('a superseded release is dropped if waiting, or keeps its predecessor if running', (t) => {
  const fix = release(5, { supersedes: idB })
  t.alike(apply(waiting(), {}, trustStateOf(fix)), ['superseded'])
  const sim = upgraded()
  t.alike(apply(sim, {}, trustStateOf(fix)), ['superseded'])
  t.ok(sim.state.gcAt !== null, 'the previous version is kept for a day')
  t.alike(apply(sim, {}, trustStateOf(fix)), [])
})

test('a release is superseded once, and only by newer ones', (t) => {
  const twice = trustStateOf(release(5, { supersedes: idB }), release(6, { fixes: idB }))
  t.alike(apply(waiting(), {}, twice), ['superseded'], 'one event')
  const older = trustStateOf(release(1, { supersedes: idB }))
  t.alike(apply(waiting(), {}, older), [])
})

test('a floor bars rollback below it, once (S102)', (t) => {
  const trustState = trustStateOf(release(5, { floor: { tag: 'release', id: idB } }))
  const sim = upgraded()
  t.alike(eventsFor({}, sim.state, trustState), [
    { tag: 'floor', noRollbackTo: [nameA], forbiddenTargets: [] }
  ])
  apply(sim, {}, trustState)
  t.alike(apply(sim, {}, trustState), [])
  t.alike(apply(sim, {}), ['floor'], 'lifting the floor is applied too')
})

test('a damaged journal suppresses upgrade, halt and completion events', (t) => {
  const state: CutoverState = { ...waiting().state, fault: 'JOURNAL_DAMAGED' }
  const act: RolloutAction = { tag: 'upgrade', release: idB, ground: 'turn', first: false }
  t.alike(eventsFor({ act, halted: [idC], completed: [idA] }, state), [])
})

/** The cutover states that a reconcile can encounter. */
const machines: Readonly<Record<string, () => CutoverState>> = {
  empty: () => emptyState,
  installed: () => installed(nameA).state,
  waiting: () => waiting().state,
  held: () => ({ ...waiting().state, held: true }),
  cutover: () => {
    const sim = waiting()
    const gone = step(sim.state, { tag: 'upgrade', release: nameB, ground: 'turn' }, sim.nowMs)
    return step(gone.state, { tag: 'confirmed', op: gone.state.op!.op }, sim.nowMs).state
  },
  flipping: () => {
    const begun = machines['cutover']!()
    return step(begun, { tag: 'healthy', slot: 'b' }, testNowMs).state
  },
  trial: () => {
    const sim = installed(nameA)
    upgrade(sim, nameB)
    return sim.state
  },
  back: () => step(machines['trial']!(), { tag: 'unhealthy', slot: 'b' }, testNowMs).state,
  stuck: () => {
    const sim = new SimulatedHost()
    upgrade(sim, nameA)
    sim.dispatch({ tag: 'unhealthy', slot: 'a' })
    return sim.state
  },
  upgraded: () => upgraded().state,
  failed: () => {
    const sim = installed(nameA, { start: { [nameB]: 'exit' } })
    upgrade(sim, nameB)
    return sim.state
  },
  damaged: () => ({ ...upgraded().state, fault: 'JOURNAL_NEWER' as const })
}

test('applying a decision is idempotent', async (t) => {
  const trustStates = [
    plain,
    trustStateOf(release(5, { supersedes: idB })),
    trustStateOf(release(5, { fixes: idA, floor: { tag: 'release', id: idB } }))
  ]
  let effective = 0
  await assert(
    property(
      record({
        machine: constantFrom(...Object.keys(machines)),
        trustState: constantFrom(...trustStates),
        halted: subarray([...ids]),
        completed: subarray([...ids]),
        rollsBack: constantFrom(null, ...ids)
      }),
      ({ machine, trustState, halted, completed, rollsBack }) => {
        const isHalted = rollsBack !== null && halted.includes(rollsBack)
        const act: RolloutAction = isHalted
          ? { tag: 'rollback', release: rollsBack, atMs: testNowMs + HOUR, why: 'halted' }
          : { tag: 'wait', untilMs: null }
        const ended = completed.filter((id) => !halted.includes(id))
        const fields = { act, halted, completed: ended }
        let state = machines[machine]!()
        for (const event of eventsFor(fields, state, trustState)) {
          const next = step(state, event, testNowMs)
          // An event may be ignored when an earlier one in the batch had the same effect.
          if (!next.ignored) effective++
          state = next.state
        }
        const again = eventsFor(fields, state, trustState)
        if (again.length > 0) throw new Error(`${machine}: ${JSON.stringify(again)}`)
      }
    ),
    { numRuns: 300 }
  )
  t.ok(effective > 100, `${effective} events had an effect`)
})
