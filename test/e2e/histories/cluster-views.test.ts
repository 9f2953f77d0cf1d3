/** What people read about a cluster whose members are away, or wait for a block height. */
import test from 'brittle'
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { OtaJson } from '../../../lib/core/records/ota-json/types.ts'
import { reviewGroups } from '../../../lib/publisher/review/group-review.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import type { ClusterTerms } from '../../support/histories/hardships.ts'
import { memberApp } from '../../support/histories/member-app.ts'
import { Screens } from '../../support/histories/words/screens.ts'
import { World } from '../../support/histories/world.ts'

const timeout = 10 * MINUTE
const release = { tag: 'release', quality: 'good', via: 'laptop', startMs: 8 * SECOND } as const

async function open(seed: number, servers: number, cluster: ClusterTerms, isStaged = false) {
  const world = new World({
    seed,
    servers,
    hasSeeder: true,
    traffic: 10,
    isStaged,
    cluster,
    steps: []
  })
  await world.begin()
  await world.team.openLaptop()
  const { network, team } = world
  const screens = new Screens({ network, team, isPrivate: true, nodes: world.online })
  await screens.read()
  await world.pass(MINUTE)
  const read = async () => {
    const text = (await screens.read()).flatMap(({ lines }) => lines).join('\n')
    return { text, ...screens.observer.poll()[0]! }
  }
  const isUpgraded = (server: (typeof world.online)[number]): boolean =>
    world.checker.find(server.app.pointer?.release)?.seq === 2
  return { world, screens, read, isUpgraded }
}

test(
  'the review and the estimate expect a wait exactly if the guard makes members wait',
  { timeout },
  async (t) => {
    const outcomes = new Set<boolean>()
    for (let seed = 0; seed < 12; seed++) {
      const random = new SeededRandom(seed)
      const below = (limit: number): number => Math.floor(random.next() * limit)
      const [servers, maxUnavailable, hasShards] = [4 + below(3), 1 + below(2), below(2) === 0]
      const terms = { maxUnavailable, ...(hasShards && { shards: 2 }) }
      const { world, screens, read, isUpgraded } = await open(3 * seed, servers, terms)
      await read()
      for (let away = below(3); away > 0; away--)
        await world.stop(world.online[below(world.online.length)], below(2) === 0)
      await world.pass([MINUTE, 20 * MINUTE, 2 * HOUR][below(3)]!, 10 * MINUTE)
      const { release: running } = await read()
      const { authority, pool } = world.team.laptop.process!
      const handover = { maxUnavailable, ...(hasShards && { groupBy: 'shard' }) }
      const { isBlocked } = reviewGroups({
        release: running.body,
        otaJsons: [{ handover } as OtaJson],
        hasMembers: true,
        fleet: { network: authority.trustState.network, pool, ...screens.observer.nodes.read() }
      })
      await world.apply(release)
      let hasTime = false
      for (let step = 0; step < 10; step++) {
        await world.pass(20 * SECOND)
        hasTime ||= (await read()).progress.leftMs !== null
      }
      await world.pass(HOUR, 10 * MINUTE)
      const waits = !world.online.every(isUpgraded)
      t.alike({ isBlocked, hasTime }, { isBlocked: waits, hasTime: !waits }, `seed ${seed}`)
      outcomes.add(waits)
    }
    t.is(outcomes.size, 2)
  }
)

const alarming = /\b(blocked|stalled|abort|revoke|repair|cannot run|PROBLEM)\b.*| left\b.*/

for (const [servers, isStaged, waitMs] of [
  [3, false, 3 * HOUR],
  [10, true, HOUR]
] as const) {
  test(
    `the wait of ${servers} validators for a block height is normal until they have switched`,
    { timeout },
    async (t) => {
      const terms = { maxUnavailable: 1, hasHooks: true, asksWhileFailing: true }
      const { world, read, isUpgraded } = await open(3, servers, terms, isStaged)
      const apps = world.online.map(memberApp)
      for (const app of apps) app.busySinceMs = world.network.nowMs
      await world.apply(release)
      await world.apply({ tag: 'widen-all' })
      const check = async (): Promise<void> => {
        const { text, state, progress } = await read()
        t.alike([alarming.exec(text)?.[0], progress.delay], [undefined, 'planned'])
        t.alike([progress.outlook?.cause, text.includes('needs a person')], ['planned', false])
        t.ok(['filling', 'baking', 'hold'].includes(state), state)
      }
      for (const ms of [MINUTE, MINUTE, 3 * MINUTE, 10 * MINUTE, waitMs]) {
        await world.pass(ms, HOUR)
        await check()
      }
      for (const app of apps) {
        app.busySinceMs = null
        app.break(1)
      }
      for (let second = 0; second < 180 && !world.online.some(isUpgraded); second += 2) {
        await check()
        await world.pass(2 * SECOND)
      }
      for (let second = 0; second < 60; second += 3) {
        t.is(/\bstalled|abort|cannot run/.exec((await read()).text)?.[0], undefined)
        await world.pass(3 * SECOND)
      }
      await world.pass(30 * MINUTE)
      t.ok(world.online.every(isUpgraded))
      t.is((await read()).state, 'completed')
    }
  )
}

test('a hook that is only busy is still a problem after its time limit', { timeout }, async (t) => {
  const { world, read } = await open(3, 3, { maxUnavailable: 1, hasHooks: true })
  for (const app of world.online.map(memberApp)) app.busySinceMs = world.network.nowMs
  await world.apply(release)
  await world.pass(15 * MINUTE)
  const { text, state, progress } = await read()
  t.ok(text.includes('has been busy for'))
  t.alike([state, progress.delay], ['hold', undefined])
  t.is(progress.outlook?.cause, 'busy')
  t.absent(text.includes('abort'), 'an older node waits for a height in this way')
})
