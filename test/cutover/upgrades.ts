// Helpers to install, upgrade and replay the journal on a simulated host.
import { applyLine, emptyState } from '../../lib/cutover/fold.ts'
import type { State } from '../../lib/cutover/state.ts'
import { decodeJournal } from '../../lib/records/journal.ts'
import type { Rules } from './rules.ts'
import { World } from './world.ts'

/** A simulated host with `release` installed and committed. */
export function installed(release: string, rules: Rules = {}): World {
  const level = rules.plan?.level ?? 0
  const world = new World({ plan: { level } })
  upgrade(world, release)
  world.pass(700_000)
  world.rules = rules
  world.done.length = 0
  world.edges.length = 0
  world.writes = 0
  world.points = 0
  return world
}

/** Requests `release` and allows its cutover. */
export function upgrade(world: World, release: string): void {
  world.tell({ tag: 'want', release, kind: 'code' })
  world.tell({ tag: 'go', release })
}

/** Replays the journal. The result must match the persistent part of the live state. */
export function replay(world: World): State {
  return decodeJournal(world.journal).lines.reduce(applyLine, emptyState)
}
