// Helpers to install, upgrade and replay the journal on a simulated host.
import { applyLine, emptyState } from '../../../lib/core/cutover/journal-replay.ts'
import type { CutoverState } from '../../../lib/core/cutover/state.ts'
import { decodeJournal } from '../../../lib/core/records/journal.ts'
import type { HostBehavior } from './host-behavior.ts'
import { SimulatedHost } from './simulated-host.ts'

/** A simulated host with `release` installed and committed. */
export function installed(release: string, rules: HostBehavior = {}): SimulatedHost {
  const level = rules.plan?.level ?? 0
  const sim = new SimulatedHost({ plan: { level } })
  upgrade(sim, release)
  sim.advance(700_000)
  sim.rules = rules
  sim.done.length = 0
  sim.edges.length = 0
  sim.writes = 0
  sim.points = 0
  return sim
}

/** Requests `release` and allows its cutover. */
export function upgrade(sim: SimulatedHost, release: string): void {
  sim.dispatch({ tag: 'set-target', release, kind: 'code' })
  sim.dispatch({ tag: 'upgrade', release })
}

/** Replays the journal. The result must match the persistent part of the live state. */
export function replay(sim: SimulatedHost): CutoverState {
  return decodeJournal(sim.journal).lines.reduce(applyLine, emptyState)
}
