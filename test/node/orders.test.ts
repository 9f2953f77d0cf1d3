// Translation of rollout decisions into cutover events. Events are applied to the real state
// machine, and repeating a decision must produce no more of them.
import test from 'brittle'
import { assert, constantFrom, property, record, subarray } from 'fast-check'
import type { Bytes } from '../../lib/base/bytes.ts'
import { HOUR, MINUTE } from '../../lib/base/units.ts'
import type { Event } from '../../lib/cutover/events.ts'
import { emptyState } from '../../lib/cutover/fold.ts'
import type { State } from '../../lib/cutover/state.ts'
import { step } from '../../lib/cutover/step.ts'
import { ordersOf } from '../../lib/node/orders.ts'
import type { Release } from '../../lib/records/authority/release.ts'
import type { Statement } from '../../lib/records/authority/statement.ts'
import type { Act, Decision } from '../../lib/rollout/decide/decision.ts'
import type { Believed } from '../../lib/trust/belief/believed.ts'
import { believeNothing } from '../../lib/trust/belief/settle.ts'
import { admit } from '../../lib/trust/intake/admit.ts'
import { toName } from '../../lib/trust/names.ts'
import {
  foundNetwork,
  idOfStatement,
  makeControl,
  makeRelease,
  signControl,
  signRelease,
  testNowMs
} from '../tools/people.ts'
import { installed, upgrade } from '../cutover/upgrades.ts'
import { World } from '../cutover/world.ts'

const network = foundNetwork()

function release(seq: number, fields: Partial<Release> = {}): Statement {
  return signRelease(network.id, makeRelease(network.id, { seq, label: `r${seq}`, ...fields }))
}

const statements = [release(2), release(3), release(4)] as const
const ids = statements.map(idOfStatement) as unknown as readonly [Bytes, Bytes, Bytes]
const names = ids.map((id) => toName(id)) as unknown as readonly [string, string, string]
const [idA, idB, idC] = ids
const [nameA, nameB, nameC] = names

function trustStateOf(...more: readonly Statement[]): Believed {
  return [network.first, ...statements, ...more].reduce((trustState, statement) => {
    const verdict = admit(trustState, statement, testNowMs)
    if ('believed' in verdict && verdict.believed) return verdict.believed
    throw new Error(`not admitted: ${JSON.stringify(verdict)}`)
  }, believeNothing(network.id))
}

const plain = trustStateOf()

interface DecisionFields {
  readonly act?: Act
  readonly halted?: readonly Bytes[]
  readonly completed?: readonly Bytes[]
}

function decision({ act, halted = [], completed = [] }: DecisionFields): Decision {
  const wait: Act = { tag: 'wait', untilMs: null }
  // Only these three fields of a decision are read.
  return { act: act ?? wait, halted, completed } as unknown as Decision
}

function eventsFor(fields: DecisionFields, state: State, trustState = plain): readonly Event[] {
  return ordersOf(decision(fields), state, trustState)
}

/** Applies a decision's events and returns their tags. Throws if any is ignored. */
function apply(world: World, fields: DecisionFields, trustState = plain): readonly string[] {
  const events = eventsFor(fields, world.state, trustState)
  for (const event of events) world.tell(event)
  if (world.ignored.length > 0) throw new Error(`ignored: ${JSON.stringify(world.ignored)}`)
  return events.map(({ tag }) => tag)
}

/** A machine on release A, with B fetched beside it and waiting for its turn. */
function waiting(): World {
  const world = installed(nameA)
  world.tell({ tag: 'want', release: nameB, kind: 'code' })
  return world
}

/** A machine that went from A to B, and committed. */
function upgraded(): World {
  const world = installed(nameA)
  upgrade(world, nameB)
  world.pass(HOUR)
  return world
}

test('waiting, fetching the running release or undoing another emits nothing', (t) => {
  const world = installed(nameA)
  t.alike(eventsFor({}, world.state), [])
  t.alike(eventsFor({ act: { tag: 'fetch', release: idA } }, world.state), [])
  t.alike(eventsFor({ act: { tag: 'undo', release: idB, atMs: 0, why: 'halted' } }, world.state), [])
})

test('fetch asks for the release once', (t) => {
  const world = installed(nameA)
  const act: Act = { tag: 'fetch', release: idB }
  t.alike(eventsFor({ act }, world.state), [{ tag: 'want', release: nameB, kind: 'code' }])
  t.alike(apply(world, { act }), ['want'])
  t.alike(apply(world, { act }), [])
})

test('fetching another release supersedes the waiting one', (t) => {
  const world = waiting()
  const act: Act = { tag: 'fetch', release: idC }
  t.alike(apply(world, { act }), ['superseded', 'want'])
  t.is(world.state.op?.release, nameC)
})

test('no other release is requested during a handover', (t) => {
  const world = installed(nameA)
  upgrade(world, nameB)
  t.is(world.state.op?.state, 'trial')
  t.alike(eventsFor({ act: { tag: 'fetch', release: idC } }, world.state), [])
})

test('upgrade fetches a missing release, then starts its cutover', (t) => {
  const world = installed(nameA)
  const act: Act = { tag: 'upgrade', release: idB, first: false }
  t.alike(apply(world, { act }), ['want'])
  t.alike(apply(world, { act }), ['go'])
  t.alike(apply(world, { act }), [])
  t.is(world.serving, nameB)
})

test('a retry first lifts the local quarantine', (t) => {
  const world = installed(nameA, { start: { [nameB]: 'exit' } })
  upgrade(world, nameB)
  const act: Act = { tag: 'upgrade', release: idB, first: false }
  t.alike(apply(world, { act }), ['retry', 'want'])
  t.is(world.state.op?.state, 'waiting')
})

test('a halt drops a waiting release and is recorded even if never fetched (S78)', (t) => {
  const world = waiting()
  const halted = [idB]
  t.alike(eventsFor({ halted }, world.state), [{ tag: 'halted', release: nameB, why: 'halted' }])
  apply(world, { halted })
  t.is(world.state.op, null)
  t.alike(apply(world, { halted }), [], 'recorded once')
  const other = installed(nameA)
  t.alike(apply(other, { halted: [idB, idC] }), ['halted', 'halted'])
  t.alike(apply(other, { halted: [idB, idC] }), [])
})

test('an abort is distinguished from a halt', (t) => {
  const abort = signControl(network.id, makeControl(network.id, idB, { action: 'abort' }))
  const [order] = eventsFor({ halted: [idB] }, installed(nameA).state, trustStateOf(abort))
  t.alike(order, { tag: 'halted', release: nameB, why: 'aborted' })
})

test('a halted running release gets one undo', (t) => {
  const world = upgraded()
  const atMs = world.nowMs + MINUTE
  const fields: DecisionFields = {
    halted: [idB],
    act: { tag: 'undo', release: idB, atMs, why: 'halted' }
  }
  t.alike(apply(world, fields), ['undo'])
  t.alike(apply(world, fields), [])
  world.pass(2 * MINUTE)
  t.is(world.serving, nameA)
  t.alike(apply(world, { halted: [idB] }), [])
})

test('a stuck release gets no undo', (t) => {
  const world = new World()
  upgrade(world, nameA)
  world.tell({ tag: 'unhealthy', slot: 'a' })
  t.is(world.state.op?.state, 'stuck')
  const atMs = world.nowMs
  const act: Act = { tag: 'undo', release: idA, atMs, why: 'aborted' }
  t.alike(eventsFor({ halted: [idA], act }, world.state), [])
})

test('lifting a halt ends its quarantine and cancels a pending rollback', (t) => {
  const noted = installed(nameA)
  apply(noted, { halted: [idB] })
  t.alike(eventsFor({}, noted.state), [{ tag: 'resume', release: nameB, by: 'quorum' }])
  t.alike(apply(noted, {}), ['resume'])
  t.alike(apply(noted, {}), [])
  const going = upgraded()
  const atMs = going.nowMs + HOUR
  apply(going, { halted: [idB], act: { tag: 'undo', release: idB, atMs, why: 'halted' } })
  t.alike(apply(going, {}), ['resume'])
  t.is(going.state.undo, null)
  t.alike(apply(going, {}), [])
})

test('the fleet does not lift a local quarantine (S78)', (t) => {
  const world = installed(nameA, { start: { [nameB]: 'exit' } })
  upgrade(world, nameB)
  t.alike(apply(world, {}), [])
  t.is(world.state.quarantine[0]?.active, true)
})

test('completion applies to a running release and to one that failed once', (t) => {
  const world = upgraded()
  t.alike(apply(world, { completed: [idB] }), ['completed'])
  t.is(world.state.lastGood, nameB)
  t.alike(apply(world, { completed: [idB] }), [])
  const failed = installed(nameA, { start: { [nameB]: 'exit' } })
  upgrade(failed, nameB)
  t.alike(apply(failed, { completed: [idB] }), ['completed'])
  t.is(failed.state.quarantine[0]?.active, false)
  upgrade(failed, nameB)
  t.alike(eventsFor({ completed: [idB] }, failed.state), [], 'no third attempt')
})

test('completion does not reverse an operator rollback', (t) => {
  const world = upgraded()
  world.tell({ tag: 'rollback' })
  t.is(world.serving, nameA)
  t.alike(eventsFor({ completed: [idB] }, world.state), [])
})

test('a superseded release is dropped if waiting, or keeps its predecessor if running', (t) => {
  const fix = release(5, { supersedes: idB })
  t.alike(apply(waiting(), {}, trustStateOf(fix)), ['superseded'])
  const world = upgraded()
  t.alike(apply(world, {}, trustStateOf(fix)), ['superseded'])
  t.ok(world.state.gcAt !== null, 'the predecessor stays a day')
  t.alike(apply(world, {}, trustStateOf(fix)), [])
})

test('a release is superseded once, and only by newer ones', (t) => {
  const twice = trustStateOf(release(5, { supersedes: idB }), release(6, { fixes: idB }))
  t.alike(apply(waiting(), {}, twice), ['superseded'], 'one event')
  const older = trustStateOf(release(1, { supersedes: idB }))
  t.alike(apply(waiting(), {}, older), [])
})

test('a floor bars rollback below it, once (S102)', (t) => {
  const trustState = trustStateOf(release(5, { floor: { tag: 'release', id: idB } }))
  const world = upgraded()
  t.alike(eventsFor({}, world.state, trustState), [{ tag: 'floor', barred: [nameA], dead: [] }])
  apply(world, {}, trustState)
  t.alike(apply(world, {}, trustState), [])
  t.alike(apply(world, {}), ['floor'], 'lifting the floor is applied too')
})

test('a damaged journal suppresses upgrade, halt and completion events', (t) => {
  const state: State = { ...waiting().state, fault: 'JOURNAL_DAMAGED' }
  const act: Act = { tag: 'upgrade', release: idB, first: false }
  t.alike(eventsFor({ act, halted: [idC], completed: [idA] }, state), [])
})

/** The cutover states that a reconcile can encounter. */
const machines: Readonly<Record<string, () => State>> = {
  empty: () => emptyState,
  installed: () => installed(nameA).state,
  waiting: () => waiting().state,
  held: () => ({ ...waiting().state, held: true }),
  cutover: () => {
    const world = waiting()
    const gone = step(world.state, { tag: 'go', release: nameB }, world.nowMs)
    return step(gone.state, { tag: 'confirmed', op: gone.state.op!.op }, world.nowMs).state
  },
  flipping: () => {
    const begun = machines['cutover']!()
    return step(begun, { tag: 'healthy', slot: 'b' }, testNowMs).state
  },
  trial: () => {
    const world = installed(nameA)
    upgrade(world, nameB)
    return world.state
  },
  back: () => step(machines['trial']!(), { tag: 'unhealthy', slot: 'b' }, testNowMs).state,
  stuck: () => {
    const world = new World()
    upgrade(world, nameA)
    world.tell({ tag: 'unhealthy', slot: 'a' })
    return world.state
  },
  upgraded: () => upgraded().state,
  failed: () => {
    const world = installed(nameA, { start: { [nameB]: 'exit' } })
    upgrade(world, nameB)
    return world.state
  },
  damaged: () => ({ ...upgraded().state, fault: 'JOURNAL_NEWER' as const })
}

test('applying a decision is idempotent', (t) => {
  const trustStates = [
    plain,
    trustStateOf(release(5, { supersedes: idB })),
    trustStateOf(release(5, { fixes: idA, floor: { tag: 'release', id: idB } }))
  ]
  let effective = 0
  assert(
    property(
      record({
        machine: constantFrom(...Object.keys(machines)),
        believed: constantFrom(...trustStates),
        halted: subarray([...ids]),
        completed: subarray([...ids]),
        undoes: constantFrom(null, ...ids)
      }),
      ({ machine, believed: trustState, halted, completed, undoes }) => {
        const isHalted = undoes !== null && halted.includes(undoes)
        const act: Act = isHalted
          ? { tag: 'undo', release: undoes, atMs: testNowMs + HOUR, why: 'halted' }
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
