/** In an open network, the nodes agree on the rollout that is live. */
import test from 'brittle'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { EvidenceDraft } from '../../../lib/core/records/evidence/types.ts'
import { signEvidence } from '../../../lib/core/trust/sign.ts'
import { fromZ32 } from '../../../lib/core/trust/z32.ts'
import { nodePair } from '../../support/core/statements.ts'
import { World } from '../../support/histories/world.ts'

const timeout = 5 * MINUTE
const release = { tag: 'release', quality: 'good', via: 'laptop', startMs: SECOND } as const
const reboot = { tag: 'restart', isOrderly: true, downMs: SECOND, pick: 0, canary: false } as const

/** Three nodes in the rollout of release 2. */
async function rollingOut(isHeld = false): Promise<World> {
  const fleet = { seed: 3, servers: 3, hasSeeder: false, traffic: 10, isStaged: false }
  const world = new World({ ...fleet, isOpen: true, steps: [] })
  await world.begin()
  for (const server of world.online) await server.setHold(isHeld)
  await world.apply(release)
  await world.pass(MINUTE)
  return world
}

type Forgery = Pick<EvidenceDraft, 'seq' | 'body'> & Partial<EvidenceDraft>

function forge(world: World, seq: number, record: Forgery): void {
  const { founded, nowMs } = world.network
  const subject = fromZ32(world.checker.releases[seq - 1]!.name).slice(0, 16)
  const draft = { subject, stage: 1, interval: 0, ttlS: 0, ...record }
  const { wire } = signEvidence(founded.id, nodePair(9_000), draft, Math.floor(nowMs / SECOND))
  const { answer } = world.team.laptop.process!.publish(wire)
  if (answer !== 'accepted') throw new Error(`the forged record is ${answer}`)
}

async function followed({ online }: World): Promise<readonly unknown[]> {
  const statuses = await Promise.all(online.map(({ node }) => node!.status()))
  return [...new Set(statuses.map(({ rollout }) => rollout?.label))]
}

test('a node that has just started does not believe one forged record', { timeout }, async (t) => {
  const world = await rollingOut()
  await world.apply(release)
  forge(world, 3, { seq: 1, body: { tag: 'verdict', verdict: { word: 'completed' } } })
  await world.pass(MINUTE)
  await world.apply(reboot)
  await world.pass(3 * MINUTE)
  t.alike(await followed(world), ['2.0.0'])
})

for (const [isHeld, label, title] of [
  [true, '3.0.0', 'nodes follow a peer that has left a rollout which nobody has begun'],
  [false, '2.0.0', 'they stay while a canary is at work']
] as const) {
  test(title, { timeout }, async (t) => {
    const world = await rollingOut(isHeld)
    await world.apply(release)
    await world.pass(3 * MINUTE)
    const presence = { state: 'started', running: new Uint8Array(8).fill(1) } as const
    forge(world, 3, { stage: 0, ttlS: 600, seq: 1, body: { tag: 'presence', presence } })
    await world.pass(MINUTE)
    t.alike(await followed(world), [label])
  })
}
