// The node's persisted record of its upgrades, updated after each cutover step.
import test from 'brittle'
import { unreachable } from '../../../../lib/core/base/assert.ts'
import { HOUR } from '../../../../lib/core/base/units.ts'
import type { Command } from '../../../../lib/core/cutover/commands.ts'
import { nextDeadlineMs } from '../../../../lib/core/cutover/edges/deadlines.ts'
import type { Event } from '../../../../lib/core/cutover/events.ts'
import { defaultHandoverPlan } from '../../../../lib/core/cutover/state.ts'
import { step } from '../../../../lib/core/cutover/state-machine.ts'
import { changedNotes, readPersistedState } from '../../../../lib/daemon/node/journal-notes.ts'
import { afterStep, type PersistedState } from '../../../../lib/daemon/node/persisted-state.ts'
import {
  releaseA,
  releaseB,
  releaseC,
  type SimulatedHost,
  type HostBehavior,
  installed
} from '../../../support/core/cutover/simulated-host.ts'

const initial: PersistedState = {
  ownUpgrade: null,
  attempts: {},
  failedUnder: {},
  obeyed: {},
  migration: null,
  fixes: [],
  cores: [],
  applied: [],
  checks: null,
  shadowed: null,
  restarted: null,
  switched: null
}

/** A node on `releaseA` that tracks its persisted state. */
class Scenario {
  remembered: PersistedState = initial
  resume = 0
  readonly host: SimulatedHost

  constructor(rules: HostBehavior = {}) {
    this.host = installed(releaseA, rules)
  }

  /** Dispatches an event and all events that result from it. */
  tell(event: Event): void {
    const events = [event]
    for (let at = 0; at < events.length; at++) {
      const { state, nowMs } = this.host
      const next = step(state, events[at]!, nowMs)
      this.remembered = afterStep(this.remembered, next, {
        ms: nowMs,
        resumeOf: () => this.resume
      })
      this.host.state = next.state
      for (const command of next.commands) events.push(...respond(command, this.host.rules))
    }
  }

  pass(ms: number): void {
    const end = this.host.nowMs + ms
    for (let due = nextDeadlineMs(this.host.state); due !== null && due <= end;) {
      this.host.nowMs = Math.max(this.host.nowMs, due)
      this.tell({ tag: 'tick' })
      due = nextDeadlineMs(this.host.state)
    }
    this.host.nowMs = end
  }

  upgrade(release: string): void {
    this.tell({ tag: 'set-target', release, kind: 'code' })
    this.tell({ tag: 'upgrade', release, ground: 'turn' })
  }

  /** Release, state, tries and cause of the upgrade, as one line. */
  get ownUpgrade(): string {
    const { ownUpgrade } = this.remembered
    if (ownUpgrade === null) return 'none'
    const { release, state, tries, cause } = ownUpgrade
    return `${release.slice(0, 1)} ${state} ${tries} ${cause}`
  }
}

function respond(command: Command, rules: HostBehavior): readonly Event[] {
  switch (command.tag) {
    case 'preflight':
      return [{ tag: 'preflighted', op: command.op }]
    case 'fetch':
      return [{ tag: 'fetched', op: command.op }]
    case 'verify':
      return [{ tag: 'verified', op: command.op }]
    case 'place':
      return [{ tag: 'placed', op: command.op }]
    case 'prepare': {
      const times = { warmMs: 60_000, observeMs: 600_000 }
      const handover = rules.plan?.handover ?? 'overlap'
      const plan = { ...defaultHandoverPlan, gen: '0-1', handover, ...times }
      return [{ tag: 'prepared', op: command.op, plan }]
    }
    case 'confirm':
      return [{ tag: 'confirmed', op: command.op }]
    case 'start': {
      const outcome = rules.start?.[command.release] ?? 'healthy'
      const { slot } = command
      if (outcome === 'exit') return [{ tag: 'exited', slot, restarting: false }]
      return [{ tag: outcome === 'healthy' ? 'healthy' : 'start-timeout', slot }]
    }
    case 'end':
      return [{ tag: 'ended', slot: command.slot }]
    case 'flip':
      return [{ tag: 'flipped', seq: command.pointer.seq }]
    case 'alarm':
    case 'arm':
    case 'release-command':
    case 'disarm':
    case 'discard':
    case 'gc':
    case 'keep':
    case 'report':
    case 'route':
    case 'snapshot':
    case 'rehearse':
    case 'shadow':
    case 'end-shadow':
    case 'migrate':
    case 'down':
    case 'release':
    case 'takeover':
    case 'resume':
    case 'update-params':
      return []
    default:
      return unreachable(command)
  }
}

test('the record of a successful upgrade continues after the commit', (t) => {
  const scenario = new Scenario()
  scenario.resume = 3
  scenario.upgrade(releaseB)
  const { nowMs } = scenario.host
  t.is(scenario.ownUpgrade, 'b running 0 none')
  t.is(scenario.remembered.ownUpgrade?.startedMs, nowMs)
  t.is(scenario.remembered.ownUpgrade?.resume, 3)
  scenario.pass(HOUR)
  t.is(scenario.host.state.op, null, 'committed')
  t.is(scenario.ownUpgrade, 'b running 0 none')
  t.is(scenario.remembered.ownUpgrade?.startedMs, nowMs, 'its age counts from the start')
  t.alike(scenario.remembered.attempts, { [releaseB]: 1 })
})

test('an exit before serving is recorded as a failed treatment', (t) => {
  const scenario = new Scenario({ start: { [releaseB]: 'exit' } })
  scenario.upgrade(releaseB)
  t.is(scenario.ownUpgrade, 'b failed 1 crash-loop')
  t.is(scenario.remembered.ownUpgrade?.startedMs, scenario.host.nowMs)
  t.alike(scenario.remembered.attempts, { [releaseB]: 1 })
  t.is(scenario.host.state.pointer?.release, releaseA)
})

test('a rollback during the trial keeps the activation time', (t) => {
  const scenario = new Scenario()
  scenario.upgrade(releaseB)
  const startedMs = scenario.host.nowMs
  scenario.pass(20_000)
  scenario.tell({ tag: 'unhealthy', slot: 'b' })
  t.is(scenario.ownUpgrade, 'b failed 1 health')
  t.is(scenario.remembered.ownUpgrade?.startedMs, startedMs)
  t.is(scenario.host.state.pointer?.release, releaseA)
})

test('a start timeout has cause health, and an early exit has cause crash-loop', (t) => {
  const slow = new Scenario({ start: { [releaseB]: 'timeout' } })
  slow.upgrade(releaseB)
  t.is(slow.ownUpgrade, 'b failed 1 health')
  const short = new Scenario()
  short.upgrade(releaseB)
  short.tell({ tag: 'exited', slot: 'b', restarting: false })
  t.is(short.ownUpgrade, 'b failed 1 crash-loop')
})

test('a retry continues the failure count', (t) => {
  const scenario = new Scenario({ start: { [releaseB]: 'exit' } })
  scenario.upgrade(releaseB)
  scenario.host.rules = {}
  scenario.tell({ tag: 'retry', release: releaseB })
  scenario.upgrade(releaseB)
  t.is(scenario.ownUpgrade, 'b running 1 none', 'the first failure is retained')
  t.alike(scenario.remembered.attempts, { [releaseB]: 2 })
  scenario.tell({ tag: 'unhealthy', slot: 'b' })
  scenario.pass(20_000)
  t.is(scenario.ownUpgrade, 'b failed 2 health')
})

test('a host failure is not recorded against the release', (t) => {
  const scenario = new Scenario({ start: { [releaseB]: 'exit' } })
  scenario.tell({ tag: 'set-target', release: releaseB, kind: 'code' })
  const { op } = scenario.host.state
  scenario.tell({ tag: 'failed', op: op!.op, reason: 'disk' })
  t.is(scenario.ownUpgrade, 'none')
  t.alike(scenario.remembered.attempts, {}, 'it was never started')
  const bad = new Scenario({ start: { [releaseB]: 'exit' } })
  bad.tell({ tag: 'unhealthy', slot: 'a' })
  bad.upgrade(releaseB)
  t.is(bad.ownUpgrade, 'none', 'the old version was already failing (S76)')
  t.alike(bad.remembered.attempts, { [releaseB]: 1 })
})

test('a retry that fails because of the host keeps the first failure', (t) => {
  const scenario = new Scenario({ start: { [releaseB]: 'exit' } })
  scenario.upgrade(releaseB)
  const first = scenario.remembered.ownUpgrade
  scenario.tell({ tag: 'retry', release: releaseB })
  scenario.tell({ tag: 'set-target', release: releaseB, kind: 'code' })
  scenario.tell({ tag: 'failed', op: scenario.host.state.op!.op, reason: 'disk' })
  t.alike(scenario.remembered.ownUpgrade, first)
  scenario.pass(HOUR)
  scenario.upgrade(releaseB)
  t.is(scenario.ownUpgrade, 'b failed 2 crash-loop', 'the count continues')
})

test('a retry rolled back for a host reason is no longer running', (t) => {
  const scenario = new Scenario({ start: { [releaseB]: 'exit' } })
  scenario.upgrade(releaseB)
  scenario.host.rules = {}
  scenario.tell({ tag: 'retry', release: releaseB })
  // With an unhealthy baseline, the next failure is blamed on the host.
  scenario.tell({ tag: 'unhealthy', slot: 'a' })
  scenario.upgrade(releaseB)
  scenario.tell({ tag: 'unhealthy', slot: 'b' })
  t.is(scenario.host.state.op?.state, 'stuck', 'the old version is still unhealthy')
  scenario.tell({ tag: 'healthy', slot: 'a' })
  t.is(scenario.ownUpgrade, 'b failed 1 taken-back')
})

test('a fleet rollback ends the upgrade without counting as a failure', (t) => {
  const scenario = new Scenario()
  scenario.upgrade(releaseB)
  scenario.pass(HOUR)
  const atMs = scenario.host.nowMs
  scenario.tell({ tag: 'fleet-rollback', release: releaseB, atMs, why: 'halted' })
  scenario.tell({ tag: 'tick' })
  t.is(scenario.host.state.pointer?.release, releaseA)
  t.is(scenario.ownUpgrade, 'none')
})

test('an operator rollback ends the treatment', (t) => {
  const scenario = new Scenario()
  scenario.upgrade(releaseB)
  scenario.tell({ tag: 'rollback' })
  t.is(scenario.ownUpgrade, 'none')
})

test('the next release replaces the treatment', (t) => {
  const scenario = new Scenario()
  scenario.upgrade(releaseB)
  scenario.pass(HOUR)
  scenario.upgrade(releaseC)
  t.is(scenario.ownUpgrade, 'c running 0 none')
  t.alike(scenario.remembered.attempts, { [releaseB]: 1, [releaseC]: 1 })
})

test('a first install counts as an attempt but not as a treatment', (t) => {
  const scenario = new Scenario()
  scenario.host.state = { ...scenario.host.state, pointer: null, slots: { a: null, b: null } }
  scenario.upgrade(releaseB)
  t.is(scenario.host.state.op?.state, 'trial')
  t.is(scenario.ownUpgrade, 'none')
  t.alike(scenario.remembered.attempts, { [releaseB]: 1 })
})

test('operator approval is consumed when the release runs', (t) => {
  const scenario = new Scenario()
  scenario.remembered = { ...initial, applied: [releaseB, releaseC] }
  scenario.upgrade(releaseB)
  t.alike(scenario.remembered.applied, [releaseC])
})

test('attempts of the newest eight releases are kept', (t) => {
  const scenario = new Scenario()
  const names = 'cdefghijkl'.split('').map((letter) => letter.repeat(52))
  scenario.host.rules = { start: Object.fromEntries(names.map((name) => [name, 'exit'] as const)) }
  for (const name of names) scenario.upgrade(name)
  t.alike(Object.keys(scenario.remembered.attempts), names.slice(-8))
})

test('the state round-trips through notes, and only changes are written', (t) => {
  const scenario = new Scenario()
  scenario.upgrade(`${'b'.repeat(51)}y`)
  const after = { ...scenario.remembered, cores: [releaseA], applied: [releaseC] }
  const notes = changedNotes(initial, after)
  t.alike(
    notes.map(([key]) => key),
    ['treatment', 'attempts', 'cores', 'applied', 'switched']
  )
  t.alike(readPersistedState(new Map(notes)), after)
  t.alike(changedNotes(after, after), [])
  t.alike(changedNotes(after, { ...after, cores: [] }), [['cores', '[]']])
  t.alike(readPersistedState(new Map()), initial)
})
