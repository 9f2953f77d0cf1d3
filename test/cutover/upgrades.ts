// What tests do with a machine on paper: install, upgrade, and read its journal again.
import { applyLine, emptyState } from '../../lib/cutover/fold.ts'
import type { State } from '../../lib/cutover/state.ts'
import { decodeJournal } from '../../lib/records/journal.ts'
import type { Rules } from './rules.ts'
import { World } from './world.ts'

/** A world in which `release` was installed first and is committed. */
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

/** Wants `release` and gives it its turn. */
export function upgrade(world: World, release: string): void {
  world.tell({ tag: 'want', release, kind: 'code' })
  world.tell({ tag: 'go', release })
}

/** What a replay of the journal says; must equal the state where it is persistent. */
export function replay(world: World): State {
  return decodeJournal(world.journal).lines.reduce(applyLine, emptyState)
}
