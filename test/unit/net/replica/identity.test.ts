// A node's key and slot are created once and persist across restarts.
import test, { type TestContext } from 'brittle'
import { concat, equal, type Bytes } from '../../../../lib/core/base/bytes.ts'
import type { Code } from '../../../../lib/core/base/error-codes.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import type { Random } from '../../../../lib/core/base/ports.ts'
import { joinOfInvite, readInvite, toLine } from '../../../../lib/core/trust/z32-file.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import {
  decodeInvite,
  decodeMembership,
  encodeInvite
} from '../../../../lib/core/records/authority/membership.ts'
import { encodeInviteFile, type InviteFile } from '../../../../lib/core/records/signer-exchange.ts'
import { openIdentity, openKeyPair } from '../../../../lib/net/replica/identity.ts'
import { emptyTrustState } from '../../../../lib/core/trust/state/derive-state.ts'
import { hash } from '../../../../lib/core/trust/hash.ts'
import { admit } from '../../../../lib/core/trust/intake/admit.ts'
import { formatJoin } from '../../../../lib/core/trust/join-string.ts'
import { sign } from '../../../../lib/core/trust/keys.ts'
import { verifyMembership } from '../../../../lib/core/trust/membership.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { MemoryDisk } from '../../../support/core/memory-disk.ts'
import {
  foundNetwork,
  keyOf,
  nodePair,
  person,
  testNowMs
} from '../../../support/core/statements.ts'

const network = foundNetwork()
const folder = 'home/daemon/keys'
const seed = hash([Uint8Array.of(2, 7, 0, 0)])

function makeInviteFile(slots: number, issuedMs = testNowMs, notAfterMs = 0): InviteFile {
  const canonical = encodeInvite({
    network: network.id,
    invite: nodePair(7).key,
    issuedMs,
    notAfterMs,
    slots,
    weight: 1,
    rights: 0,
    labels: [],
    enrol: keyOf(4),
    ext: []
  })
  const invite = decodeInvite(concat([canonical, sign(canonical, person(4))]))
  return { invite, seed, join: { version: 1, trustId: network.id } }
}

/** A random source that returns fixed values. */
function fixedRandom(next: number, fill = 1): Random {
  return { next: () => next, fill: (bytes) => bytes.fill(fill) }
}

interface Options {
  readonly disk?: MemoryDisk
  readonly random?: Random
  readonly nowMs?: number
  readonly invite?: InviteFile | null
  readonly slot?: number | null
}

async function identity(options: Options = {}) {
  const { disk = new MemoryDisk(), nowMs = testNowMs, invite = null, slot = null } = options
  return await openIdentity({ disk, random: options.random ?? fixedRandom(0), nowMs }, folder, {
    invite,
    slot
  })
}

function slotIn(membership: Bytes | null): number | null {
  return membership === null ? null : decodeMembership(membership).certificate.slot
}

test('without an invite a node has a key and no slot', async (t) => {
  const disk = new MemoryDisk()
  const { pair, membership } = await identity({ disk, random: fixedRandom(0, 5) })
  t.is(membership, null)
  t.alike(disk.files(), [`${folder}/node`])
  const again = await identity({ disk: disk.fork(), random: fixedRandom(0, 6) })
  t.alike(again.pair.key, pair.key, 'the key is generated once')
  const other = await identity({ random: fixedRandom(0, 6) })
  t.unlike(other.pair.key, pair.key)
})

test('claiming an invite slot gives a valid membership', async (t) => {
  const { pair, membership } = await identity({ invite: makeInviteFile(20), slot: 19 })
  t.is(slotIn(membership), 19)
  const verdict = admit(emptyTrustState(network.id), network.first, testNowMs)
  t.is(verdict.tag, 'admitted')
  if (verdict.tag !== 'admitted') return
  const decoded = decodeMembership(membership!)
  t.ok(equal(decoded.certificate.node, pair.key))
  const verified = verifyMembership(verdict.trustState, decoded, testNowMs)
  t.is(verified.tag, 'member')
})

test('an out-of-range slot is a usage error and is not stored', async (t) => {
  for (const slot of [20, 21, 65_535]) {
    const disk = new MemoryDisk()
    try {
      await identity({ disk, invite: makeInviteFile(20), slot })
      t.fail('expected an error')
    } catch (error) {
      if (!isOtaError(error, 'USAGE')) throw error
      t.is(error.message, `slot ${slot} is outside the invite, which has 20`)
      t.is(error.hint, 'choose a slot from 0 to 19')
    }
    t.absent(disk.files().includes(`${folder}/membership`))
    const { membership } = await identity({ disk, invite: makeInviteFile(20), slot: 3 })
    t.is(slotIn(membership), 3, 'a retry succeeds')
  }
})

test('an unspecified slot is chosen at random from the full range', async (t) => {
  const drawn = []
  for (const value of [0, 0.5, 0.999_999]) {
    const { membership } = await identity({
      invite: makeInviteFile(20),
      random: fixedRandom(value)
    })
    drawn.push(slotIn(membership))
  }
  t.alike(drawn, [0, 10, 19])
})

test('membership persists across restarts, regardless of later options', async (t) => {
  const disk = new MemoryDisk()
  const first = await identity({ disk, invite: makeInviteFile(20), slot: 4 })
  const later: Options = { disk: disk.fork(), random: fixedRandom(0.9, 9), nowMs: testNowMs + 1 }
  t.alike(
    (await identity({ ...later, invite: makeInviteFile(20), slot: 5 })).membership,
    first.membership
  )
  t.alike((await identity(later)).membership, first.membership, 'also without the invite')
})

test('a certificate never predates its invite, regardless of the clock', async (t) => {
  const behind = await identity({ invite: makeInviteFile(2, testNowMs), nowMs: testNowMs - 9 })
  t.is(decodeMembership(behind.membership!).certificate.issuedMs, testNowMs)
  const ahead = await identity({ invite: makeInviteFile(2, testNowMs), nowMs: testNowMs + 9 })
  t.is(decodeMembership(ahead.membership!).certificate.issuedMs, testNowMs + 9)
})

test('an expired invite rejects new nodes but keeps existing members', async (t) => {
  const disk = new MemoryDisk()
  const invite = makeInviteFile(2, testNowMs, testNowMs + 5)
  await assertRejected(t, 'NOT_ELIGIBLE', { disk, invite, nowMs: testNowMs + 6 })
  const { membership } = await identity({ disk, invite, slot: 1, nowMs: testNowMs + 5 })
  const later = await identity({ disk, invite, slot: 1, nowMs: testNowMs + 6 })
  t.alike(later.membership, membership)
})

test('an invite with a bad signature or the wrong seed is rejected', async (t) => {
  const valid = makeInviteFile(2)
  const signature = valid.invite.signature.slice()
  signature[0] = (signature[0] ?? 0) ^ 1
  await assertRejected(t, 'BAD_SIGNATURE', {
    invite: { ...valid, invite: { ...valid.invite, signature } }
  })
  await assertRejected(t, 'BAD_KEY', { invite: { ...valid, seed: hash([Uint8Array.of(9)]) } })
})

async function assertRejected(t: TestContext, code: Code, options: Options): Promise<void> {
  const disk = options.disk ?? new MemoryDisk()
  try {
    await identity({ ...options, disk })
    t.fail('expected an error')
  } catch (error) {
    t.ok(isOtaError(error, code), code)
  }
  t.absent(disk.files().includes(`${folder}/membership`))
}

test('an unreadable membership is reported with a hint', async (t) => {
  const disk = new MemoryDisk()
  await identity({ disk, invite: makeInviteFile(2), slot: 0 })
  await disk.writeDurable(`${folder}/membership`, toLine(Uint8Array.of(1, 2, 3)))
  try {
    await identity({ disk })
    t.fail('expected an error')
  } catch (error) {
    if (!isOtaError(error, 'CONFIG_INVALID')) throw error
    t.ok(error.message.startsWith(`${folder}/membership cannot be read: `))
    t.ok(error.hint?.startsWith('remove it'))
  }
})

test('key and membership files are owner-only', async (t) => {
  const disk = new MemoryDisk()
  await identity({ disk, invite: makeInviteFile(2), slot: 0 })
  t.is((await disk.stat(folder))?.mode, 0o700)
  for (const name of ['node', 'membership']) {
    t.is((await disk.stat(`${folder}/${name}`))?.mode, 0o600, name)
  }
  const real = realDisk()
  const path = `${await t.tmp()}/node`
  const pair = await openKeyPair(real, fixedRandom(0, 3), path)
  t.is(((await real.stat(path))?.mode ?? 0) & 0o777, 0o600, 'on a real disk too')
  t.alike((await openKeyPair(real, fixedRandom(0, 4), path)).key, pair.key)
})

test('an invite file provides the checkpoint, and other files are rejected', async (t) => {
  const disk = new MemoryDisk()
  const invite = makeInviteFile(2)
  await disk.writeDurable('invite', toLine(encodeInviteFile(invite)))
  const read = await readInvite(disk, 'invite')
  const join = joinOfInvite(read)
  t.ok(equal(join.network, network.id))
  t.ok(join.checkpoint?.version === 1 && equal(join.checkpoint.id, network.id))
  const text = formatJoin(join.network, join.checkpoint)
  t.is(text, `${toZ32(network.id)}@1:${toZ32(network.id)}`)
  await disk.writeDurable('other', toLine(Uint8Array.of(9)))
  for (const [path, code] of [
    ['none', 'USAGE'],
    ['other', 'NOT_CANONICAL']
  ] as const) {
    try {
      await readInvite(disk, path)
      t.fail('expected an error')
    } catch (error) {
      t.ok(isOtaError(error, code), path)
    }
  }
})
