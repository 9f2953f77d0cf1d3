/** A server that stops in good order. Every socket is on loopback. */
import test from 'brittle'
import { makeNetwork, makeNode, nowMs, pairOf } from '../../../support/net/test-network.ts'
import { makeReport } from '../../../support/publisher/dashboard/samples.ts'
import { waitFor } from '../../../support/wait.ts'

test('a server leaves only when its peers have its last status', async (t) => {
  const network = makeNetwork()
  const [knows, pair] = [[network.first], pairOf('web')]
  const hubs = [await makeNode(t, network, { knows }), await makeNode(t, network, { knows })]
  const peers = hubs.map(({ gossip }) => gossip.address()!)
  const { gossip } = await makeNode(t, network, { knows, peers })
  gossip.status.report({ pair, read: makeReport, systemMs: () => nowMs })
  const heard = () => hubs.map((hub) => hub.gossip.status.table.reportOf(pair.key)?.hasStopped)
  await waitFor('the first status', () => heard().every((hasStopped) => hasStopped === false))
  await gossip.status.leave()
  t.alike(heard(), [true, true])
})

test('the last status is passed on at once, since its first hearers may stop too', async (t) => {
  const network = makeNetwork()
  const [knows, pair] = [[network.first], pairOf('web')]
  const chain = [await makeNode(t, network, { knows })]
  for (let hop = 0; hop < 3; hop++)
    chain.push(await makeNode(t, network, { knows, peers: [chain.at(-1)!.gossip.address()!] }))
  const [seeder, , neighbour, server] = chain.map(({ gossip }) => gossip)
  const hasStopped = () => seeder!.status.table.reportOf(pair.key)?.hasStopped
  server!.status.report({ pair, read: makeReport, systemMs: () => nowMs })
  await waitFor('the first status', () => hasStopped() === false)
  await server!.status.leave()
  await waitFor('the last status', () => hasStopped() === true, { timeoutMs: 5_000 })
  t.is(neighbour!.status.table.reportOf(pair.key)?.hasStopped, true)
})

test('a daemon that has not reported yet ends the status of the one before it', async (t) => {
  const network = makeNetwork()
  const [knows, pair] = [[network.first], pairOf('web')]
  const hub = (await makeNode(t, network, { knows })).gossip
  const start = async () => (await makeNode(t, network, { knows, peers: [hub.address()!] })).gossip
  const first = await start()
  first.status.report({ pair, read: makeReport, systemMs: () => nowMs })
  await waitFor('the first status', () => hub.status.table.reportOf(pair.key) !== null)
  await first.close()
  const second = await start()
  second.status.report({ pair, read: () => new Promise(() => null), systemMs: () => nowMs })
  await waitFor('its earlier status', () => second.status.table.reportOf(pair.key) !== null)
  await second.status.leave()
  t.is(hub.status.table.reportOf(pair.key)?.hasStopped, true)
})

test("a member's step in a test of the old version is passed on at once", async (t) => {
  const network = makeNetwork()
  const [knows, pair] = [[network.first], pairOf('web')]
  const chain = [await makeNode(t, network, { knows })]
  for (let hop = 0; hop < 3; hop++)
    chain.push(await makeNode(t, network, { knows, peers: [chain.at(-1)!.gossip.address()!] }))
  for (const { pool } of chain) Object.assign(pool, { memberOf: () => ({}) })
  const [far, , , tester] = chain.map(({ gossip }) => gossip.status)
  let step = 'failing'
  const read = () => makeReport({ faults: { turn: { release: 'r', step, forMs: 0 } } })
  const heard = () => far!.table.reportOf(pair.key)?.faults?.turn?.step
  tester!.report({ pair, read })
  await waitFor('the first status', () => heard() === 'failing')
  step = 'works'
  tester!.refresh()
  await waitFor('the next step', () => heard() === 'works', { timeoutMs: 10_000 })
  t.is(heard(), 'works')
})
