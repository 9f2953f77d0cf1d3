/** Pins the hypercore fork behaviour that the feed reader relies on. */
import test, { type TestContext } from 'brittle'
import type Corestore from 'corestore'
import type Hypercore from 'hypercore'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { signer } from '../../../support/net/feed/stores.ts'
import { until } from '../../../support/wait.ts'
import { open, pipe } from './corestores.ts'

const pair = signer(1)
const manifest = { version: 1, signers: [{ publicKey: pair.key }] }
const keyPair = { publicKey: pair.key, secretKey: pair.secret }

/** Opens two writers with the same key and a third store for the reader. */
async function setup(t: TestContext): Promise<{ a: Hypercore; b: Hypercore; stores: Corestore[] }> {
  const root = await t.tmp()
  const stores = await Promise.all(
    ['a', 'b', 'r'].map(async (name) => await open(t, `${root}/${name}`))
  )
  const [a, b] = stores.slice(0, 2).map((store) => store.get({ manifest, keyPair }))
  await a!.ready()
  await b!.ready()
  return { a: a!, b: b!, stores }
}

test('a reader ignores a truncated feed and sees its fork number', async (t) => {
  const { a, stores } = await setup(t)
  const [owner, , readers] = stores
  await a.append([fromText('one'), fromText('two')])
  const reader = readers!.get({ key: a.key, allowFork: false })
  pipe(t, owner!, readers!)
  await reader.get(1, { timeout: 60_000 })
  await a.truncate(1)
  await a.append([fromText('other'), fromText('more')])
  await until(() => reader.peers.some((peer) => peer.remoteFork > reader.fork))
  t.is(reader.length, 2)
  t.is(reader.fork, 0)
})

test('branches of different length emit a conflict, and blocks stay readable', async (t) => {
  const { a, b, stores } = await setup(t)
  const [first, second, readers] = stores
  await a.append([fromText('one'), fromText('two'), fromText('three')])
  await b.append([fromText('one'), fromText('evil')])
  const reader = readers!.get({ key: a.key, allowFork: false })
  pipe(t, first!, readers!)
  await reader.get(2, { timeout: 60_000 })
  const conflict = new Promise<void>((resolve) => {
    reader.on('conflict', () => resolve())
  })
  pipe(t, second!, readers!)
  await conflict
  await until(() => reader.closing !== null)
  const again = readers!.get({ key: a.key, allowFork: false })
  await again.ready()
  t.is(again.length, 3)
  t.ok(await again.get(2, { wait: false }))
})

test('branches of equal length emit no conflict', async (t) => {
  const { a, b, stores } = await setup(t)
  const [first, second, readers] = stores
  await a.append([fromText('one'), fromText('two')])
  await b.append([fromText('one'), fromText('evil')])
  const reader = readers!.get({ key: a.key, allowFork: false })
  let conflicts = 0
  reader.on('conflict', () => {
    conflicts += 1
  })
  pipe(t, first!, readers!)
  await reader.get(1, { timeout: 60_000 })
  pipe(t, second!, readers!)
  await until(
    () => reader.peers.length === 2 && reader.peers.every((peer) => peer.remoteLength === 2)
  )
  t.is(conflicts, 0)
  t.is(reader.closing, null)
})
