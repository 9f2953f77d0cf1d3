// Storage limits for statements that lack a quorum.
import test from 'brittle'
import { alloc, concat, toHex, type Bytes } from '../../lib/core/base/bytes.ts'
import type { Statement } from '../../lib/core/records/authority/statement.ts'
import { admit } from '../../lib/core/trust/intake/admit.ts'
import { nodeOf, verdictText } from '../support/core/authority.ts'
import {
  entryOf,
  foundNetwork,
  headUnder,
  keyOf,
  makeRelease,
  signRelease,
  testNowMs,
  unsigned,
  wire
} from '../support/core/statements.ts'

const network = foundNetwork()

/** Returns the canonical bytes with `seq` overwritten. */
function patched(bare: Statement, seqAt: number, seq: number): Bytes {
  const canonical = Uint8Array.from(bare.canonical)
  new DataView(canonical.buffer).setUint32(seqAt, seq, true)
  return canonical
}

test('S99 storage stays bounded under 100,000 invalid or partial drafts', async (t) => {
  const node = await nodeOf(network)
  const before = node.authority.trustState
  const release = makeRelease(network.id, { seq: 0x01020304 })
  const bare = unsigned(network.id, { tag: 'release', release })
  const seqAt = Buffer.from(bare.canonical).indexOf(Buffer.from([4, 3, 2, 1]))
  t.ok(seqAt > 0)
  const stranger = { alg: 1, bytes: concat([keyOf(66), alloc(64).fill(1)]) }
  const forged = { alg: 1, bytes: concat([keyOf(1), alloc(64).fill(1)]) }
  const outcomes = new Map<string, number>()
  let trustState = before
  let peak = 0
  for (let i = 1; i <= 100_000; i++) {
    const canonical = patched(bare, seqAt, i)
    const body = canonical.subarray(canonical.byteLength - bare.body.byteLength)
    const statement = { ...bare, body, canonical }
    // One in fifty has one valid signature; one in ten has a forged one.
    const half = i % 50 === 0 ? entryOf(statement, 1 + ((i / 50) % 3)) : null
    const entries = [half ?? (i % 10 === 1 ? forged : stranger)]
    const verdict = admit(trustState, { ...statement, entries }, testNowMs)
    outcomes.set(verdictText(verdict), (outcomes.get(verdictText(verdict)) ?? 0) + 1)
    if ('trustState' in verdict && verdict.trustState !== null) trustState = verdict.trustState
    peak = Math.max(peak, trustState.held.size)
  }
  t.alike([...outcomes.keys()].toSorted(), [
    'pending THRESHOLD_NOT_MET',
    'refused BAD_SIGNATURE',
    'refused OVER_LIMIT',
    'refused THRESHOLD_NOT_MET'
  ])
  t.comment([...outcomes].map(([outcome, count]) => `${outcome}: ${count}`).join(', '))
  t.is(outcomes.get('refused BAD_SIGNATURE'), 10_000)
  t.ok((outcomes.get('refused THRESHOLD_NOT_MET') ?? 0) >= 88_000, 'unknown signers are refused')
  t.ok(peak <= before.held.size + 3 * 16, `${peak} held at most, 16 of each signer`)
  t.is(trustState.releases.length, 0)
  t.is(node.authority.list().length, 1)
})

test('S99 partially signed statements are stored separately and not advertised', async (t) => {
  const node = await nodeOf(network)
  for (let seq = 1; seq <= 30; seq++) {
    const head = headUnder(1, network.id, testNowMs + seq)
    const draft = makeRelease(network.id, { seq, head })
    const bytes = wire(signRelease(network.id, draft, [1, 66, 67]))
    await node.authority.intake(bytes, 'gossip')
  }
  const pending = node.disk.files().filter((file) => file.includes('/pending/'))
  t.is(pending.length, 16)
  for (const file of pending) {
    const bytes = (await node.disk.read(file))!
    t.is(toHex(bytes).split(toHex(keyOf(66))).length, 1, 'unknown signatures are stripped')
  }
  t.is(node.authority.list().length, 1)
})
