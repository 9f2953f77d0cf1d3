/** Upload limits, peer priority and seeding policy. */
import test from 'brittle'
import { packTree } from '../../../../lib/core/artifact/pack.ts'
import { verifyTree } from '../../../../lib/core/artifact/scan.ts'
import { KIB, MIB, SECOND } from '../../../../lib/core/base/units.ts'
import { shouldSeedFully } from '../../../../lib/net/feed/seeding-policy.ts'
import { artifactOf, disk, noise, writeTree } from '../../../support/core/artifact/trees.ts'
import { baseOf, publish, release, spec } from '../../../support/net/feed/releases.ts'
import { link, openStore, type Link } from '../../../support/net/feed/stores.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { until } from '../../../support/wait.ts'
import { codeOf } from '../../../support/error-code.ts'

test('uploads respect the rate limit and are shared fairly', async (t) => {
  const root = await t.tmp()
  const clock = new DrivenClock()
  const rate = 512 * KIB
  const seed = await openStore(t, `${root}/s`, { clock, uploadBytesPerSecond: rate })
  const pack = await packTree(disk, await writeTree(`${root}/from`, { app: noise(4 * MIB, 5) }))
  const artifact = artifactOf(pack)
  await seed.store.buildTreeCore(pack)
  const wires: Link[] = []
  const fetches = []
  for (const name of ['a', 'b']) {
    const node = await openStore(t, `${root}/${name}`)
    wires.push(link(t, seed, node))
    fetches.push(node.store.fetchTree(artifact, { into: `${root}/into-${name}` }))
  }
  const sent = (): number => wires.reduce((sum, { bytes }) => sum + bytes.value, 0)
  const startMs = clock.steadyMs()
  await clock.tickUntilSettled(until(() => wires.every(({ bytes }) => bytes.value > 100 * KIB)))
  const before = sent()
  for (let step = 1; step <= 80; step += 1) {
    await clock.advance(50)
    // Unused tokens expire, so the clock must not run ahead of a slow disk.
    await until(() => sent() - before >= (step / 20) * rate - 128 * KIB)
    if (step % 20 !== 0) continue
    const seconds = (clock.steadyMs() - startMs) / SECOND
    const max = seconds * rate + 256 * KIB + 256 * KIB
    t.ok(sent() <= max, `${sent()} bytes after ${seconds} s, at most ${max}`)
  }
  t.ok(sent() - before > 3 * rate, `${sent() - before} bytes in 4 s: the limit is used`)
  const [a = 0, b = 0] = wires.map(({ bytes }) => bytes.value)
  t.ok(Math.min(a, b) > Math.max(a, b) / 3, `${a} and ${b}: both are served`)
  await clock.advanceUntilSettled(Promise.all(fetches))
  for (const name of ['a', 'b']) await verifyTree(disk, `${root}/into-${name}`, artifact)
})

test('S79 peers on an old release are served in full, at lower priority', async (t) => {
  const root = await t.tmp()
  const clock = new DrivenClock()
  const seed = await openStore(t, `${root}/s`, { clock })
  const pack = await packTree(disk, await writeTree(`${root}/from`, { app: noise(2 * MIB, 5) }))
  const artifact = artifactOf(pack)
  await seed.store.buildTreeCore(pack)
  const fresh = await openStore(t, `${root}/fresh`)
  const old = await openStore(t, `${root}/old`)
  const [first, last] = [link(t, seed, fresh), link(t, seed, old, { isBehind: true })]
  const soon = fresh.store.fetchTree(artifact, { into: `${root}/into-fresh` })
  await until(() => first.bytes.value > 100 * KIB)
  const later = old.store.fetchTree(artifact, { into: `${root}/into-old` })
  await soon
  // The seed's clock has not moved since the last high-priority request.
  t.ok(last.bytes.value < 64 * KIB, `${last.bytes.value} bytes went to the old one meanwhile`)
  await clock.advanceUntilSettled(later)
  await verifyTree(disk, `${root}/into-old`, artifact)
})

test('a node with seeding off fetches but does not serve', async (t) => {
  const root = await t.tmp()
  const publisher = await openStore(t, `${root}/p`)
  const closed = await openStore(t, `${root}/c`, { seed: 'off' })
  const a = await release(root, spec(1))
  const b = await release(root, spec(2), [a])
  await publish(publisher, b)
  const connection = link(t, publisher, closed)
  await closed.store.fetchTree(b.artifact, { into: `${root}/one`, bases: [baseOf(a)] })
  t.is(await closed.store.rebuild(b.artifact, `${root}/one`), 'sparse')
  await connection.cut()
  await closed.store.buildTreeCore(b.pack)
  // Recently opened cores stay advertised for 30 seconds, so reopen the store.
  await closed.store.close()
  const again = await openStore(t, `${root}/c`, { seed: 'off' })
  const node = await openStore(t, `${root}/n`, { stallMs: 1_200 })
  link(t, again, node)
  t.ok(await again.store.hasWhole(b.pack.core))
  t.is(await codeOf(node.store.fetchTree(b.artifact, { into: `${root}/two` })), 'NO_PEERS')
})

test('trees above the seeding quota are not rebuilt', async (t) => {
  const root = await t.tmp()
  const one = await packTree(disk, await writeTree(`${root}/one`, { app: noise(MIB, 5) }))
  const two = await packTree(disk, await writeTree(`${root}/two`, { app: noise(MIB, 6) }))
  const node = await openStore(t, `${root}/n`, { seedBytesMax: 1.5 * MIB })
  t.is(await node.store.rebuild(artifactOf(one), `${root}/one`), 'rebuilt')
  t.is(await node.store.rebuild(artifactOf(two), `${root}/two`), 'sparse')
  t.ok(node.log.some(({ event }) => event === 'seed-quota'))
  await node.store.drop(one.core)
  t.is(
    await node.store.rebuild(artifactOf(two), `${root}/two`),
    'rebuilt',
    'capacity is available again'
  )
})

test('every node keeps a tree of any size, and a stable quarter does under sparse', (t) => {
  const large = { key: new Uint8Array(32).fill(3), blocks: 9_000, bytes: 300_000_000 }
  const small = { ...large, bytes: 10_000_000 }
  const tickets = Array.from({ length: 400 }, (_, i) => {
    const ticket = new Uint8Array(32)
    new DataView(ticket.buffer).setUint32(0, i)
    return ticket
  })
  const drawn = tickets.filter((ticket) => shouldSeedFully('sparse', ticket, small))
  t.ok(drawn.length > 60 && drawn.length < 140, `${drawn.length} of 400 carry it`)
  t.ok(drawn.every((ticket) => shouldSeedFully('sparse', ticket, small)))
  t.ok(tickets.every((ticket) => shouldSeedFully('full', ticket, large)))
  t.ok(shouldSeedFully('full', null, large), 'a publisher always seeds')
  t.absent(tickets.some((ticket) => shouldSeedFully('off', ticket, small)))
})
