/** Downloads while the only seeder is away, as when it pauses for another command of its home. */
import test, { type TestContext } from 'brittle'
import { verifyTree } from '../../../../lib/core/artifact/scan.ts'
import { SECOND } from '../../../../lib/core/base/units.ts'
import { disk } from '../../../support/core/artifact/trees.ts'
import { baseOf, publish, release, spec } from '../../../support/net/feed/releases.ts'
import { link, openStore, swarmEnd } from '../../../support/net/feed/stores.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { until } from '../../../support/wait.ts'

async function setUp(t: TestContext) {
  const root = await t.tmp()
  const clock = new DrivenClock()
  const seeder = await openStore(t, `${root}/seeder`)
  const node = await openStore(t, `${root}/node`, { clock, stallMs: 600 * SECOND })
  const a = await release(root, spec(1))
  const b = await release(root, spec(2), [a])
  await publish(seeder, b)
  const fetch = async (into: string): Promise<unknown> => {
    await node.store.fetchTree(b.artifact, { into, bases: [baseOf(a)] })
    await verifyTree(disk, into, b.artifact)
    return node.log.find(({ event }) => event === 'fetched')?.facts?.['route']
  }
  const advanceTo = async (name: string): Promise<void> => {
    while (!node.log.some(({ event }) => event === name)) await clock.advance(250)
  }
  const connect = () => link(t, swarmEnd(seeder), swarmEnd(node))
  return { root, clock, seeder, node, b, fetch, advanceTo, connect }
}

test('a seeder that returns just after the index timed out still sends the patch', async (t) => {
  const { root, fetch, advanceTo, connect } = await setUp(t)
  const route = fetch(`${root}/into`)
  await advanceTo('index-failed')
  connect()
  t.is(await route, 'patch')
})

test('a patch that was given up is resumed when its seeder returns', async (t) => {
  const { root, node, b, fetch, advanceTo, connect } = await setUp(t)
  // Another node that is waiting for the seeder has the index and nothing else.
  const other = await openStore(t, `${root}/other`)
  const source = await openStore(t, `${root}/source`)
  await publish(source, b)
  const first = link(t, source, other)
  const abort = new AbortController()
  const options = {
    into: `${root}/unused`,
    signal: abort.signal,
    onProgress: ({ bytes }: { bytes: number }) => bytes > 0 && abort.abort()
  }
  await t.exception(other.store.fetchTree(b.artifact, options))
  await first.cut()
  link(t, swarmEnd(other), swarmEnd(node))
  const route = fetch(`${root}/into`)
  await until(async () => await node.store.hasWhole({ ...b.patches!.core, blocks: 1 }))
  await advanceTo('way-failed')
  connect()
  t.is(await route, 'patch')
})

test('a seeder that returns is noticed, once for each connection', async (t) => {
  const { clock, node, b, connect } = await setUp(t)
  const abort = new AbortController()
  let noticed = 0
  const watching = (async () => {
    for (; !abort.signal.aborted; noticed += 1)
      await node.store.waitForHolder(b.artifact.tree, abort.signal)
  })()
  for (const count of [1, 2]) {
    const connection = connect()
    await until(async () => {
      await clock.advance(SECOND)
      return noticed >= count
    }, 20)
    await clock.advance(30 * SECOND)
    t.is(noticed, count)
    await connection.cut()
  }
  abort.abort()
  await watching
})
