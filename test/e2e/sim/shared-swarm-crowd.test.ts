/**
 * Upswell takes at most a quarter of any app's connections, and a release still reaches everyone.
 * `TEST_HISTORIES` and `--seed` play more histories.
 */
import test from 'brittle'
import { sampleItems } from '../../../lib/core/base/collections.ts'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { Crowd, type Installation } from '../../support/net/crowd.ts'

const firstSeed = Number(process.env['TEST_SEED'] ?? 1)
const histories = Number(process.env['TEST_HISTORIES'] ?? 2)
const installations = 1_000
const quarter = 16
const timeout = { timeout: 600_000 }

for (let seed = firstSeed; seed < firstSeed + histories; seed++) {
  test(`1,000 installations get a release in stages, seed ${seed}`, timeout, async (t) => {
    const crowd = new Crowd(seed)
    const { clock, random } = crowd.network
    const hasSeeder = seed % 2 === 0
    const restarts = seed % 4 < 2
    const arrivalMs = [0, 5 * MINUTE, 20 * SECOND][seed % 3]!
    const seeder = hasSeeder ? crowd.startSeeder() : null
    for (let i = 0; i < installations; i++) {
      const arrive = (): void => {
        const installation = crowd.add()
        if (random.next() > 0.2) return
        for (let friends = random.next() * 20; friends > 0; friends--)
          clock.after(random.next() * MINUTE, () => crowd.addFriend(installation))
      }
      // The first few are there before the crowd.
      clock.after(i < 3 ? 0 : 10 * SECOND + random.next() * arrivalMs, arrive)
    }
    await crowd.network.run(arrivalMs + MINUTE)
    const publisher = seeder ?? crowd.startSeeder()
    await crowd.network.run(10 * SECOND)
    t.is(crowd.countCutOff(publisher), 0, 'all hear of the release')

    const order = sampleItems(random, crowd.installations, installations)
    let copies = 0
    const onDownloaded = (installation: Installation): void => {
      if (restarts) crowd.restart(installation)
      if (++copies === 2 && !hasSeeder) crowd.stop(publisher)
    }
    for (const percent of [5, 25, 100]) {
      const due = order.slice(0, (installations * percent) / 100)
      t.is(await crowd.download(due, 20 * MINUTE, onDownloaded), 0, `${percent} % have its files`)
    }
    await crowd.network.run(MINUTE)
    t.is(crowd.countCutOff(order[0]!.swarm), 0, 'all would hear of the next release')
    t.ok(crowd.mostTaken <= quarter, `Upswell took at most ${crowd.mostTaken} connections`)
  })
}

test('programs that subscribe again and again keep to the share', timeout, async (t) => {
  const crowd = new Crowd(firstSeed)
  const seeder = crowd.startSeeder()
  const all = Array.from({ length: 100 }, () => crowd.add())
  let cutOff = 0
  for (let round = 0; round < 30; round++) {
    for (const one of all) crowd.unsubscribe(one, seeder)
    const online = sampleItems(crowd.network.random, all, 10)
    for (const one of online) crowd.subscribe(one)
    await crowd.network.run(MINUTE)
    cutOff += online.filter(({ swarm }) => crowd.peersOf(swarm).length === 0).length
  }
  t.is(cutOff, 0, 'each finds a peer, although its old connections no longer gossip')
  t.ok(crowd.mostTaken <= quarter, `Upswell took at most ${crowd.mostTaken} connections`)
})
