/** The channels to which operators move. Each has one good release, and no rollout. */
import { SECOND } from '../../../../lib/core/base/units.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import * as build from '../../core/statements.ts'
import { Published } from '../published.ts'
import type { World } from '../world.ts'

/** Their numbers order them against the main channel in the opposite way to their versions. */
export const sideChannels = {
  edge: { seq: 1, label: '99.0.0' },
  lts: { seq: 90, label: '0.5.0' }
}

/** For the checker it has the number 0, so that every release of the main channel is an upgrade. */
export async function publishSideChannels(world: World): Promise<readonly Published[]> {
  const { team, network, checker } = world
  const { id } = network.founded
  const releases: Published[] = []
  for (const [channel, { seq, label }] of Object.entries(sideChannels)) {
    const artifact = build.makeArtifact(500 + seq)
    const policy = compilePlan('auto', { nodes: 1 })
    const fields = { head: team.head(), channel, seq, label, artifacts: [artifact], policy }
    const statement = build.signRelease(id, build.makeRelease(id, fields))
    const release = new Published({
      name: toZ32(build.idOfStatement(statement)),
      seq: 0,
      build: { number: 1, quality: 'good', startMs: SECOND, artifact },
      isStaged: false,
      publishedMs: network.nowMs
    })
    releases.push(Object.assign(release, { channel, label }))
    checker.add(release)
    await team.commit(team.laptop, statement)
  }
  return releases
}
