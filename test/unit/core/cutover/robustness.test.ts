/** The cutover state machine under journal replay, repeated crashes and random events. */
import test from 'brittle'
import * as fc from 'fast-check'
import { isQuarantined } from '../../../../lib/core/cutover/quarantine.ts'
import { step } from '../../../../lib/core/cutover/state-machine.ts'
import type { Event } from '../../../../lib/core/cutover/events.ts'
import type { CutoverState } from '../../../../lib/core/cutover/state.ts'
import {
  upgradeScenarios as allStories,
  playScenario as tellStory
} from '../../../support/core/cutover/upgrade-scenarios.ts'
import {
  Killed,
  releaseA,
  releaseB,
  releaseC,
  type SimulatedHost,
  type HostBehavior,
  installed,
  upgrade,
  replay
} from '../../../support/core/cutover/simulated-host.ts'

/** Drives one upgrade to its end. */
function drive(sim: SimulatedHost, scenario: 'good' | 'fleet-rollback'): void {
  for (let round = 0; round < 12; round++) {
    const { state } = sim
    const isUpgraded = state.op === null && state.pointer?.release === releaseB
    if (isUpgraded && scenario === 'good') return
    if (isQuarantined(state, releaseB)) return
    if (isUpgraded) {
      sim.dispatch({
        tag: 'fleet-rollback',
        release: releaseB,
        atMs: sim.nowMs + 60_000,
        why: 'halted'
      })
    } else upgrade(sim, releaseB)
    sim.advance(700_000)
  }
}

const scenarios: readonly { rules: HostBehavior; story: 'good' | 'fleet-rollback' }[] = [
  { rules: {}, story: 'good' },
  { rules: { plan: { handover: 'exclusive' } }, story: 'good' },
  { rules: {}, story: 'fleet-rollback' },
  { rules: { plan: { handover: 'exclusive' } }, story: 'fleet-rollback' },
  { rules: { start: { [releaseB]: 'exit' } }, story: 'good' }
]

test('replaying the journal reproduces the state', (t) => {
  for (const { rules, story } of scenarios) {
    const sim = installed(releaseA, rules)
    drive(sim, story)
    const replayed = replay(sim)
    t.alike(replayed.op, sim.state.op)
    t.alike(replayed.quarantine, sim.state.quarantine)
    t.is(replayed.lastOp, sim.state.lastOp)
    t.is(replayed.gcAt, sim.state.gcAt)
  }
})

test('a release that crashes the machine three times is left for a test of the old version', (t) => {
  const sim = installed(releaseA)
  let kills = 0
  for (let round = 0; round < 8; round++) {
    try {
      sim.killAfter = Infinity
      if (round > 0) sim.restart(false)
      if (sim.state.failure !== null) break
      // The machine goes down as soon as the release starts.
      const before = sim.edges.length
      sim.killAfter = sim.points + 20
      sim.dispatch({ tag: 'set-target', release: releaseB, kind: 'code' })
      const left = sim.edges.slice(before).length
      sim.killAfter = left > 0 || sim.state.op !== null ? sim.writes + 2 : Infinity
      sim.dispatch({ tag: 'upgrade', release: releaseB, ground: 'turn' })
    } catch (error) {
      if (!(error instanceof Killed)) throw error
      kills++
    }
  }
  t.is(kills, 3)
  t.alike([sim.state.failure?.kind, sim.state.op], ['checking-old-version', null])
  t.absent(isQuarantined(sim.state, releaseB), 'the power supply may be at fault')
  t.is(sim.serving, releaseA)
})

const slotNames = ['a', 'b'] as const
const releases = [releaseA, releaseB, releaseC]
const slotTags = new Set(
  `healthy unhealthy start-timeout start-failed exited ended watchdog loaded released
  release-timeout primary takeover-timeout refused`.split(/\s+/)
)
const anyEvent: fc.Arbitrary<Event> = fc
  .record({
    tag: fc.constantFrom(
      ...(['preflighted', 'fetched', 'no-source', 'verified', 'hash-differs', 'placed'] as const),
      ...(['confirmed', 'healthy', 'unhealthy', 'start-timeout', 'exited', 'ended'] as const),
      ...([
        'set-target',
        'upgrade',
        'withhold',
        'halted',
        'fleet-rollback',
        'resume',
        'completed',
        'flipped'
      ] as const),
      ...(['superseded', 'hold', 'floor', 'rollback', 'keep', 'clear', 'tick'] as const),
      ...([
        'prepared',
        'failed',
        'start-failed',
        'flip-failed',
        'shadow',
        'snapshot-taken'
      ] as const),
      ...(['rehearsed', 'retry-later', 'unavailable', 'shadow-ready', 'shadowed'] as const),
      ...(['sealed', 'watchdog', 'loaded', 'released', 'release-timeout', 'primary'] as const),
      ...(['takeover-timeout', 'refused', 'apply', 'retry', 'suspend'] as const),
      ...(['restart', 'release-command-done', 'reconfigured', 'apply-settings'] as const)
    ),
    op: fc.integer({ min: 0, max: 3 }),
    seq: fc.integer({ min: 0, max: 6 }),
    slot: fc.constantFrom(...slotNames),
    release: fc.constantFrom(...releases),
    kind: fc.constantFrom('code', 'node'),
    ground: fc.constant('turn'),
    why: fc.constantFrom('halted' as const, 'aborted' as const),
    reason: fc.constantFrom('disk' as const, 'exit' as const),
    by: fc.constant('id'),
    atMs: fc.integer({ min: 0, max: 3_000_000 }),
    on: fc.boolean(),
    restarting: fc.boolean(),
    noRollbackTo: fc.subarray(releases),
    forbiddenTargets: fc.subarray(releases),
    releases: fc.subarray(releases),
    what: fc.constantFrom('snapshot' as const, 'rehearse' as const),
    gen: fc.constantFrom('1-1', '2-5'),
    shadow: fc.constantFrom('pass', 'unavailable', 'off'),
    egress: fc.constantFrom('pass', 'unavailable', 'off'),
    acceptLoss: fc.boolean(),
    mayPause: fc.boolean(),
    mustStopFirst: fc.boolean(),
    needsReleaseCommand: fc.boolean(),
    readyMs: fc.constantFrom(0, 9_000),
    pauseMs: fc.constantFrom(0, 9_000),
    plan: fc.record({
      gen: fc.constant('0-1'),
      handover: fc.constantFrom('overlap' as const, 'exclusive' as const),
      warmMs: fc.constant(5),
      observeMs: fc.constant(5),
      level: fc.constantFrom(0 as const, 1 as const, 2 as const),
      split: fc.boolean(),
      back: fc.constantFrom('code' as const, 'snapshot' as const, 'none' as const),
      transition: fc.boolean(),
      maxPauseMs: fc.constantFrom(null, 2_000),
      restarts: fc.boolean(),
      shadow: fc.constantFrom('off' as const, 'prefer' as const, 'require' as const),
      egress: fc.constantFrom('off' as const, 'prefer' as const)
    })
  })
  // The record has the fields of every event type; extra ones but `slot` are ignored.
  .map(({ slot, ...fields }) => ({ ...fields, ...(slotTags.has(fields.tag) && { slot }) }))
  .map((fields) => fields as unknown as Event)

/** Every state that the scenarios pass through. */
function statesSeen(): readonly CutoverState[] {
  return allStories.flatMap((scenario) => {
    const sim = installed(releaseA, scenario.rules)
    tellStory(sim, scenario)
    return sim.states
  })
}

test('no event sequence throws, and ignored events have no effect', async (t) => {
  const seen = statesSeen()
  const triples = new Set<string>()
  await fc.assert(
    fc.property(fc.array(anyEvent, { maxLength: 40 }), fc.nat(seen.length - 1), (events, start) => {
      let state: CutoverState = seen[start]!
      let nowMs = 2_000_000
      for (const event of events) {
        const result = step(state, event, (nowMs += 1_000))
        triples.add(`${state.op?.state ?? 'idle'} ${event.tag} ${result.ignored}`)
        if (result.ignored && (result.lines.length > 0 || result.commands.length > 0)) {
          throw new Error(`${event.tag} was ignored and did something`)
        }
        if (result.commands.filter(({ tag }) => tag === 'start').length > 1) {
          throw new Error('two starts in one step')
        }
        state = result.state
      }
    }),
    { numRuns: 1_500 }
  )
  t.comment(`${triples.size} triples of state, event and answer`)
  t.ok(triples.size > 400)
})
