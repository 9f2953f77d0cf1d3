// Persistence of evidence across restarts, including damaged files and failed writes.
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { OtaError } from '../../../../lib/core/base/errors.ts'
import { DAY, HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { Pool } from '../../../../lib/core/evidence/pool.ts'
import { EvidenceStore } from '../../../../lib/net/replica/evidence-store.ts'
import { attest, beacon, trustStateWith, brake } from '../../../support/core/role-evidence.ts'
import { MemoryDisk } from '../../../support/core/memory-disk.ts'
import {
  foundNetwork,
  idOfStatement,
  makeArtifact,
  makeRelease,
  signRelease,
  testNowMs
} from '../../../support/core/statements.ts'

const network = foundNetwork({
  roles: { build: { members: [11] }, beacon: { members: [21] } }
})
const artifacts = [makeArtifact(1)]
const released = signRelease(network.id, makeRelease(network.id, { artifacts }))
const release = idOfStatement(released)
const hex = toHex(release)
const trustState = trustStateWith(network, released)
const path = 'home/evidence'
const base = { network: network.id, atMs: testNowMs }

interface TestHome {
  readonly disk: MemoryDisk
  readonly log: string[]
}

function newHome(): TestHome {
  return { disk: new MemoryDisk(), log: [] }
}

/** Simulates a daemon start at `nowMs` by loading the file into a new pool. */
async function start(
  { disk, log }: TestHome,
  nowMs: number
): Promise<{ pool: Pool; store: EvidenceStore }> {
  const pool = new Pool(trustState)
  const store = await EvidenceStore.open(disk, (event) => log.push(event), { path, pool, nowMs })
  return { pool, store }
}

test('S104 a restart does not extend a brake', async (t) => {
  const home = newHome()
  const before = await start(home, testNowMs)
  before.pool.offer(brake({ ...base, release, by: 1 }).wire, testNowMs)
  await before.store.write()
  const { pool } = await start(home, testNowMs + 23 * HOUR)
  t.is(pool.brakes(hex, testNowMs + 23 * HOUR).untilMs, testNowMs + DAY)
  pool.offer(brake({ ...base, release, by: 1 }).wire, testNowMs + 23 * HOUR)
  t.absent(pool.brakes(hex, testNowMs + DAY).acts, 'a duplicate does not extend it')
})

test('S38 an old beacon is not accepted again after a restart', async (t) => {
  const home = newHome()
  const before = await start(home, testNowMs)
  const old = beacon({ ...base, trustState, by: 21, seq: 4 })
  const newer = beacon({ ...base, trustState, by: 21, seq: 5, atMs: testNowMs + 10 * MINUTE })
  for (const evidence of [old, newer]) before.pool.offer(evidence.wire, testNowMs + 10 * MINUTE)
  await before.store.write()
  const { pool } = await start(home, testNowMs + 20 * MINUTE)
  const answer = pool.offer(old.wire, testNowMs + 20 * MINUTE).answer
  t.not(answer, 'accepted')
  const fresh = pool.freshness(testNowMs + 20 * MINUTE)
  t.is(fresh.state === 'none' ? null : fresh.ageMs, 10 * MINUTE)
})

test('S37 time without any beacon accumulates across restarts', async (t) => {
  const home = newHome()
  const before = await start(home, testNowMs)
  before.pool.freshness(testNowMs)
  await before.store.write()
  const { pool } = await start(home, testNowMs + DAY)
  t.is(pool.freshness(testNowMs + DAY).state, 'frozen')
})

test('attestations are restored, and the file is written only on change', async (t) => {
  const home = newHome()
  const { pool, store } = await start(home, testNowMs)
  const writes: string[] = []
  home.disk.beforeWrite = (verb, at) => {
    if (at === path) writes.push(verb)
  }
  const { treeDigest } = artifacts[0]!
  pool.offer(attest({ ...base, release, by: 11, treeDigest }).wire, testNowMs)
  await Promise.all([store.write(), store.write()])
  await store.write()
  t.is(writes.length, 1)
  const after = await start(home, testNowMs)
  t.alike(after.pool.attestations(hex, 0, testNowMs).organisations, ['org-11'])
  await after.store.write()
  t.is(writes.length, 1, 'loading causes no write')
})

test('a damaged file is logged once and moved aside', async (t) => {
  const home = newHome()
  const first = await start(home, testNowMs)
  first.pool.offer(brake({ ...base, release, by: 1 }).wire, testNowMs)
  await first.store.write()
  const good = (await home.disk.read(path))!
  const flipped = good.slice()
  flipped[30] = flipped[30]! ^ 1
  for (const bytes of [good.subarray(0, good.byteLength - 1), flipped, new Uint8Array(0)]) {
    await home.disk.writeDurable(path, bytes)
    home.log.length = 0
    const { pool, store } = await start(home, testNowMs)
    t.alike(home.log, ['evidence-damaged'])
    t.absent(pool.brakes(hex, testNowMs).acts)
    t.alike(await home.disk.read(`${path}.damaged`), bytes, 'kept for inspection')
    t.is(await home.disk.read(path), null)
    home.log.length = 0
    await start(home, testNowMs)
    t.alike(home.log, [], 'not logged again')
    pool.offer(brake({ ...base, release, by: 1 }).wire, testNowMs)
    await store.write()
    t.ok((await start(home, testNowMs)).pool.brakes(hex, testNowMs).acts, 'saving works again')
  }
})

test('a failed write is logged once and retried', async (t) => {
  const home = newHome()
  const { pool, store } = await start(home, testNowMs)
  home.disk.beforeWrite = () => {
    throw new OtaError('NO_SPACE', 'full')
  }
  pool.offer(brake({ ...base, release, by: 1 }).wire, testNowMs)
  await store.write()
  await store.write()
  t.alike(home.log, ['evidence-not-kept'])
  home.disk.beforeWrite = () => {}
  await store.write()
  t.ok((await start(home, testNowMs)).pool.brakes(hex, testNowMs).acts)
})
