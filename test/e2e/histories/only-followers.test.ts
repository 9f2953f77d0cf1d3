import test from 'brittle'
import { toHex } from '../../../lib/core/base/bytes.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import * as build from '../../support/core/statements.ts'
import type { Build } from '../../support/histories/app.ts'
import { Cluster } from '../../support/histories/cluster.ts'
import type { ClusterTerms } from '../../support/histories/hardships.ts'
import { Network } from '../../support/histories/network.ts'
import { Seeder } from '../../support/histories/publisher.ts'
import { Follower } from '../../support/histories/server.ts'

const stagedPlan = compilePlan('auto', { nodes: 100 })
const noReader = async (_follower: Follower): Promise<void> => {}

/** Publishes two releases. Returns whether each reached a follower, and whether one waited to stop. */
async function publishTwice(terms: ClusterTerms | null, policy = stagedPlan, onEnd = noReader) {
  const fleet = { seed: 3, servers: 0, hasSeeder: true, traffic: 0, isStaged: true, steps: [] }
  const network = new Network(fleet)
  const { id, first } = network.founded
  const seeder = new Seeder(network, 'seeder')
  const { authority } = await seeder.boot()
  await authority.intake(build.wire(first), 'test')
  const builds = new Map<string, Build>()
  const cluster = terms && new Cluster({ ...fleet, network } as never, terms)
  const result = { arrived: [] as boolean[], hasWaited: false, errors: [] as unknown[] }
  const followers = Array.from(
    { length: 3 },
    () =>
      new Follower({
        ...fleet,
        network,
        isDatabaseDown: false,
        buildOf: (release) => builds.get(release)!,
        onFatal: (error) => void result.errors.push(error),
        onStart: noop,
        onFailure: noop,
        onBlocked: noop,
        onEvent: (_, event) => {
          result.hasWaited ||= event === 'stop-waits'
        },
        ...cluster?.forFollowers
      })
  )
  for (const follower of followers) await follower.boot()
  for (const seq of [1, 2]) {
    const artifact = build.makeArtifact(seq)
    const fields = {
      head: build.headUnder(1, id, network.nowMs),
      seq,
      policy,
      artifacts: [artifact]
    }
    const release = build.signRelease(id, build.makeRelease(id, fields))
    const name = toZ32(build.idOfStatement(release))
    builds.set(name, { number: seq, quality: 'good', startMs: SECOND, artifact })
    seeder.trees.add(toHex(artifact.tree.key))
    await authority.intake(build.wire(release), 'test')
    const hasArrived = (): boolean => followers.some(({ runs }) => runs === name)
    for (let i = 0; i < 16 && !hasArrived() && !result.hasWaited; i++)
      await network.run(15 * MINUTE)
    result.arrived.push(hasArrived())
  }
  await onEnd(followers[0]!)
  return result
}

const timeout = 5 * MINUTE

test('a staged release reaches a channel that has no members', { timeout }, async (t) => {
  t.alike(await publishTwice(null), { arrived: [true, true], hasWaited: false, errors: [] })
})

test('under maxUnavailable, followers without members wait for nobody', { timeout }, async (t) => {
  t.alike(await publishTwice({ maxUnavailable: 1 }), {
    arrived: [true, true],
    hasWaited: false,
    errors: []
  })
})

test('under a small plan, a follower says that no member can go first', { timeout }, async (t) => {
  const { arrived } = await publishTwice(null, compilePlan('fast', { nodes: 3 }), async (one) => {
    const { sentence, hint } = await one.node!.why(null)
    t.ok(sentence.startsWith('waiting: no member is online'), sentence)
    t.ok(hint?.endsWith('ota-node apply --now'), hint)
  })
  t.alike(arrived, [true, false])
})
