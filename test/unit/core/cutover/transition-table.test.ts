/** Checks every pair of state and event against the table of accepted events. */
import test from 'brittle'
import type { Event } from '../../../../lib/core/cutover/events.ts'
import type { Op, CutoverState } from '../../../../lib/core/cutover/state.ts'
import { step } from '../../../../lib/core/cutover/state-machine.ts'
import { upgradeScenarios, playScenario } from '../../../support/core/cutover/upgrade-scenarios.ts'
import {
  releaseA,
  releaseB,
  releaseC,
  installed
} from '../../../support/core/cutover/simulated-host.ts'

/** `built` is never entered: building is part of fetching. */
type StateName = Exclude<Op['state'], 'built'> | 'idle'

/** One event of each kind, about the upgrade to `releaseB` and about both slots. */
function eventsFor({ op, pointer, pending }: CutoverState): readonly Event[] {
  const number = op?.op ?? 1
  const seq = op?.next?.seq ?? pending?.seq ?? (pointer?.seq ?? 0) + 1
  const plan = { gen: '1-1', handover: 'overlap', warmMs: 5, observeMs: 5 } as const
  const same = { transition: false, restarts: true, maxPauseMs: null } as const
  const more = { level: 0, split: false, back: 'code', ...same } as const
  const checks = { shadow: 'off', egress: 'off' } as const
  const release = releaseB
  const slots = (['a', 'b'] as const).flatMap((slot): readonly Event[] => [
    ...(['healthy', 'unhealthy', 'start-timeout', 'ended', 'watchdog', 'loaded'] as const).map(
      (tag) => ({ tag, slot })
    ),
    ...(['released', 'release-timeout', 'primary', 'takeover-timeout', 'refused'] as const).map(
      (tag) => ({
        tag,
        slot
      })
    ),
    ...(['over-limit', 'starved'] as const).map((tag) => ({ tag, slot })),
    { tag: 'start-failed', slot, reason: 'port' },
    { tag: 'exited', slot, restarting: false }
  ])
  return [
    { tag: 'set-target', release: releaseC, kind: 'code' },
    ...(['preflighted', 'fetched', 'verified', 'placed', 'no-source', 'hash-differs'] as const).map(
      (tag) => ({ tag, op: number })
    ),
    { tag: 'prepared', op: number, plan: { ...plan, ...more, ...checks } },
    { tag: 'failed', op: number, reason: 'disk' },
    { tag: 'upgrade', release, ground: 'turn' },
    { tag: 'shadow', release },
    ...(['confirmed', 'snapshot-taken', 'rehearsed', 'retry-later', 'shadow-ready'] as const).map(
      (tag) => ({ tag, op: number })
    ),
    { tag: 'unavailable', op: number, what: 'snapshot' },
    { tag: 'unavailable', op: number, what: 'rehearse' },
    { tag: 'shadowed', op: number, shadow: 'pass', egress: 'pass' },
    { tag: 'sealed', op: number, gen: '2-9' },
    { tag: 'withhold', release },
    { tag: 'flipped', seq },
    { tag: 'flip-failed', seq, reason: 'disk' },
    { tag: 'halted', release, why: 'halted' },
    { tag: 'fleet-rollback', release, atMs: 9e12, why: 'halted' },
    { tag: 'resume', release, by: 'id' },
    { tag: 'completed', release },
    { tag: 'superseded', release },
    { tag: 'hold', on: true },
    { tag: 'floor', noRollbackTo: [], forbiddenTargets: [] },
    ...(['rollback', 'keep', 'forget', 'restart', 'tick'] as const).map((tag) => ({ tag })),
    ...(['clear', 'apply', 'retry'] as const).map((tag) => ({ tag, release })),
    ...slots
  ]
}

const always = ['floor', 'hold']

const early = ['failed', 'halted', 'superseded', 'fleet-rollback'] as const

/** Events each state accepts, apart from slot events. All others are ignored. */
const table: Readonly<Record<StateName, readonly string[]>> = {
  idle: [
    'apply',
    'clear',
    'completed',
    'forget',
    'halted',
    'restart',
    'resume',
    'retry',
    'rollback',
    'superseded',
    'tick',
    'fleet-rollback',
    'set-target'
  ],
  admitted: [...early, 'fetched', 'no-source', 'preflighted'],
  fetched: [...early, 'hash-differs', 'verified'],
  verified: [...early, 'placed'],
  unpacked: [...early, 'prepared'],
  waiting: [
    ...early,
    'confirmed',
    'upgrade',
    'restart',
    'shadow',
    'snapshot-taken',
    'unavailable',
    'withhold'
  ],
  snapshot: [...early, 'rehearsed', 'retry-later', 'unavailable', 'withhold'],
  migrated: [...early, 'shadow-ready', 'shadowed', 'withhold'],
  shadow: [...early, 'shadowed', 'withhold'],
  checked: [...early, 'confirmed', 'withhold'],
  cutover: [
    'failed',
    'flip-failed',
    'flipped',
    'halted',
    'sealed',
    'tick',
    'fleet-rollback',
    'withhold'
  ],
  trial: ['completed', 'keep', 'rollback', 'superseded', 'tick', 'fleet-rollback'],
  committed: ['completed', 'flip-failed', 'flipped', 'rollback', 'superseded', 'fleet-rollback'],
  back: [
    'apply',
    'completed',
    'failed',
    'flip-failed',
    'flipped',
    'rollback',
    'sealed',
    'superseded'
  ],
  stuck: ['apply', 'completed', 'keep', 'rollback', 'superseded', 'tick', 'set-target']
}

test('each state accepts the events of its edges and ignores all others', (t) => {
  let pairs = 0
  let ignored = 0
  for (const [name, states] of statesByName()) {
    const taken = new Set<string>()
    for (const state of states) {
      for (const event of eventsFor(state)) {
        const result = step(state, event, 5_000_000)
        pairs++
        if (!result.ignored) {
          if (!('slot' in event)) taken.add(event.tag)
          continue
        }
        ignored++
        const isUnchanged = result.state === state
        if (!isUnchanged || result.lines.length + result.commands.length > 0) {
          t.fail(`${event.tag} in ${name} is ignored but has an effect`)
        }
      }
    }
    const accepted = [...taken].filter((tag) => !always.includes(tag)).toSorted()
    t.alike(accepted, table[name].toSorted(), name)
  }
  t.comment(`${pairs} pairs, ${ignored} of them ignored`)
})

/** The states that the scenarios reach, grouped by operation state. */
function statesByName(): ReadonlyMap<StateName, readonly CutoverState[]> {
  const found = new Map<StateName, CutoverState[]>()
  // Restarts use the same edges but do not upgrade to `releaseB`.
  for (const scenario of upgradeScenarios.filter(({ plot }) => plot !== 'again')) {
    const sim = installed(releaseA, scenario.rules)
    const before = sim.states.length
    playScenario(sim, scenario)
    for (const state of sim.states.slice(before)) {
      const name = state.op?.state ?? 'idle'
      if (name === 'built') continue
      const group = found.get(name) ?? []
      if (group.length < 400) found.set(name, [...group, state])
    }
  }
  return found
}
