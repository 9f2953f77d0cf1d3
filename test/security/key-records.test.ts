/** Who can and cannot read a private release, and what a forged key record achieves. */
import test from 'brittle'
import { copy, equal, fromText, toHex, type Bytes } from '../../lib/core/base/bytes.ts'
import { authoritySetMax } from '../../lib/core/base/limits.ts'
import { noop } from '../../lib/core/base/noop.ts'
import { warnOfRecordSize } from '../../lib/publisher/private/record-warnings.ts'
import { decodeKeyPart, encodeKeyPart } from '../../lib/core/records/authority/key-record.ts'
import { privacyExtension } from '../../lib/core/records/authority/privacy.ts'
import type { Release } from '../../lib/core/records/authority/release.ts'
import { encodeCanonical, type Statement } from '../../lib/core/records/authority/statement.ts'
import type { InviteFile } from '../../lib/core/records/signer-exchange.ts'
import { SeededRandom } from '../../lib/publisher/sim/random.ts'
import { sign } from '../../lib/core/trust/keys.ts'
import { boxPairFromSeed, boxPairOf, openBox } from '../../lib/core/trust/private/box.ts'
import { currentGroup } from '../../lib/core/trust/private/current-group.ts'
import { heldRecords } from '../../lib/core/trust/private/held-records.ts'
import { cover, deriveSlotKeys, pathTo } from '../../lib/core/trust/private/key-tree.ts'
import { Keyring } from '../../lib/core/trust/private/keyring.ts'
import { keptGroups } from '../../lib/core/trust/private/next-record.ts'
import {
  deriveReaderPair,
  openSealed,
  sealToSigners
} from '../../lib/core/trust/private/readers.ts'
import { openRelease } from '../../lib/core/trust/private/release-keys.ts'
import { authorityDigest } from '../../lib/core/trust/queries/state-digest.ts'
import { nodeOf, verdictText, type TestNode } from '../support/core/authority.ts'
import { refusalOf } from '../support/error-code.ts'
import {
  inviteFile,
  privateNetwork as network,
  privateRelease,
  privateRoles,
  rekey
} from '../support/core/private-network.ts'
import {
  idOf,
  keyOf,
  makeRelease,
  makeRevoke,
  makeTrust,
  person,
  signed,
  signRelease,
  signRevoke,
  signTrust,
  wire,
  type TrustSpec
} from '../support/core/statements.ts'

const invite = inviteFile(1)

async function started(file = invite): Promise<TestNode> {
  const node = await nodeOf(network)
  await node.take(...rekey(node.authority.trustState, { added: [file] }))
  return node
}

function groupOf({ authority }: TestNode): Bytes {
  const current = currentGroup(authority.trustState)
  if (current.tag === 'stale') throw new Error(current.reason)
  return current.record.group
}

function staleness({ authority }: TestNode): string | null {
  const current = currentGroup(authority.trustState)
  return current.tag === 'stale' ? current.reason : null
}

async function publish(node: TestNode, seq: number): Promise<Release> {
  const release = privateRelease(groupOf(node), seq)
  await node.take(signRelease(network.id, release))
  return release
}

function canRead(node: TestNode, release: Release, file: InviteFile, slot: number): boolean {
  const keyring = new Keyring(deriveSlotKeys(file, slot))
  return keyring.problemWith(node.authority.trustState, release) === null
}

function signerCanRead(node: TestNode, release: Release, signer: number): boolean {
  return openRelease(node.authority.trustState, release, boxPairOf(person(signer))) !== null
}

async function revoke(node: TestNode, file: InviteFile, slots: readonly number[]): Promise<void> {
  await node.take(signRevoke(network.id, makeRevoke(network.id, file.invite.invite, { slots })))
}

async function changeTrust(node: TestNode, version: number, spec: TrustSpec): Promise<void> {
  const trust = makeTrust({ roles: privateRoles, ext: [privacyExtension([])], version, ...spec })
  await node.take(signTrust(network.id, trust, [1, 2]))
}

function withBody(statement: Statement, body: Bytes): Statement {
  return { ...statement, body, canonical: encodeCanonical(network.id, statement.type, body) }
}

test('a cover holds every slot that is not revoked exactly once, and no other', (t) => {
  const random = new SeededRandom(1)
  let wrong = 0
  for (const slots of [1, 2, 3, 64, 65, 200]) {
    for (const share of [0, 0.05, 0.5, 1]) {
      const all = Array.from({ length: slots }, (_, slot) => slot)
      const revoked = all.filter(() => random.next() < share)
      const nodes = cover(slots, revoked)
      for (const slot of all) {
        const hits = pathTo(slot).filter((node) => nodes.includes(node)).length
        if (hits !== (revoked.includes(slot) ? 0 : 1)) wrong += 1
      }
    }
  }
  t.is(wrong, 0)
  t.alike(cover(65_535, []), [1])
  t.is(cover(65_535, [65_534]).length, 15)
})

test('members and signers read a release, and nobody else', async (t) => {
  const node = await started()
  const release = await publish(node, 1)
  const { trustState } = node.authority
  const [{ tree }] = release.artifacts as [Release['artifacts'][number]]
  const cipher = new Keyring(deriveSlotKeys(invite, 63)).cipherOf(trustState, tree)
  t.is(toHex(cipher?.plain.key ?? tree.key), toHex(idOf(1)))
  t.alike(
    [1, 3, 4, 9].map((signer) => signerCanRead(node, release, signer)),
    [true, true, true, false]
  )
  t.absent(canRead(node, release, inviteFile(2), 0), 'another invite')
  t.is(
    refusalOf(() => new Keyring(null).cipherOf(trustState, tree)),
    'NO_KEY'
  )
  t.is(new Keyring(null).cipherOf(trustState, { ...tree, key: idOf(7) }), null, 'a public core')
})

test('no key of a revoked slot opens any box of a later record', async (t) => {
  const node = await started()
  const before = await publish(node, 1)
  await revoke(node, invite, [5])
  t.is(staleness(node), 'a revoked node can read the current key')
  await node.take(...rekey(node.authority.trustState))
  const after = await publish(node, 2)
  t.absent(canRead(node, after, invite, 5))
  t.ok([0, 4, 6, 63].every((slot) => canRead(node, after, invite, slot)))
  t.ok(canRead(node, before, invite, 4), 'the others still read the earlier release')
  const record = heldRecords(node.authority.trustState)[0]!.read()!
  const opens = (slot: number): number =>
    deriveSlotKeys(invite, slot).seeds.flatMap((seed) =>
      record.invites[0]!.boxes.filter((box) =>
        openBox(box, 0, record.sender, boxPairFromSeed(seed))
      )
    ).length
  t.alike([opens(5), opens(4)], [0, 1])
  await revoke(node, invite, [])
  await node.take(...rekey(node.authority.trustState))
  t.absent(canRead(node, await publish(node, 3), invite, 4), 'the whole invite')
})

test('a later invite reads the current release, after any number of revocations', async (t) => {
  const node = await started()
  const release = await publish(node, 1)
  for (let slot = 0; slot < 20; slot++) {
    const revoked = [{ invite: invite.invite.invite, slots: [slot] }]
    await node.take(...rekey(node.authority.trustState, { revoked }))
  }
  const group = groupOf(node)
  const later = inviteFile(2)
  await node.take(...rekey(node.authority.trustState, { added: [later] }))
  t.ok(canRead(node, release, later, 0))
  t.ok(equal(groupOf(node), group), 'an invite keeps the group key, so drafts stay valid')
  t.is((await node.restart()).authority.trustState.held.size, 4, 'two records are stored')
  t.absent(canRead(node, await publish(node, 2), invite, 0), 'an exclusion is inherited')
})

test('a removed signer or enroller makes the key stale, a renewed trust does not', async (t) => {
  const node = await started()
  const other = inviteFile(2, 64, 5)
  await node.take(...rekey(node.authority.trustState, { added: [other] }, 5))
  await changeTrust(node, 2, {})
  t.is(staleness(node), null)
  const two = { members: [1, 2], threshold: 2 }
  const roles = { ...privateRoles, root: two, release: two }
  await changeTrust(node, 3, { roles })
  t.is(staleness(node), 'a removed signer can read the current key')
  await node.take(...rekey(node.authority.trustState))
  const release = await publish(node, 1)
  t.alike([signerCanRead(node, release, 2), signerCanRead(node, release, 3)], [true, false])
  t.ok(canRead(node, release, other, 0), "the other enroller's invite is merged")
  await changeTrust(node, 4, { roles: { ...roles, enrol: { members: [4, 6] } } })
  t.ok(staleness(node))
  t.is(
    refusalOf(() => rekey(node.authority.trustState, {}, 6)),
    'NO_KEY',
    'a new enroller cannot drop invites by accident'
  )
  await node.take(...rekey(node.authority.trustState))
  t.absent(canRead(node, await publish(node, 2), other, 0), 'its invites have ended')
})

test('concurrent records are detected and merged, in any order of arrival', async (t) => {
  const first = rekey((await nodeOf(network)).authority.trustState, { added: [invite] })
  const [a, b] = [await nodeOf(network), await nodeOf(network)]
  for (const node of [a, b]) await node.take(...first)
  const digest = authorityDigest(a.authority.trustState)
  const files = [inviteFile(2), inviteFile(3, 64, 5)] as const
  const byFour = rekey(a.authority.trustState, { added: [files[0]] })
  const byFive = rekey(a.authority.trustState, { added: [files[1]] }, 5)
  await a.take(...byFour, ...byFive)
  await b.take(...byFive, ...byFour)
  t.alike(authorityDigest(a.authority.trustState), authorityDigest(b.authority.trustState))
  t.unlike(authorityDigest(a.authority.trustState), digest, 'so that peers exchange them')
  t.is(staleness(a), 'the newest key record lacks an invite')
  await a.take(...rekey(a.authority.trustState))
  const release = await publish(a, 1)
  t.ok([invite, ...files].every((file) => canRead(a, release, file, 0)))
  t.is(verdictText(await a.take(...first)), 'refused OVER_LIMIT', 'a replay is not stored')
})

test('a modified or forged key record changes nothing', async (t) => {
  const node = await started()
  const group = groupOf(node)
  const [part] = rekey(node.authority.trustState, { added: [inviteFile(2)] }) as [Statement]
  const state = node.authority.trustState
  const body = copy(part.body)
  body[body.length - 1]! ^= 1
  t.is(verdictText(await node.take(withBody(part, body))), 'refused BAD_SIGNATURE')
  const bare = { ...part, entries: [] }
  t.is(verdictText(await node.take(signed(bare, [1, 2]))), 'refused THRESHOLD_NOT_MET')
  t.is(node.authority.trustState.held.size, state.held.size)
  const fields = { ...decodeKeyPart(part.body), author: keyOf(5), generation: 9 }
  await node.take(signed(withBody(bare, encodeKeyPart(fields)), [4]))
  t.is(heldRecords(node.authority.trustState).length, 1, 'not signed by its author')
  t.ok(equal(groupOf(node), group))
  await node.take(signed(withBody(bare, body), [4]))
  t.is(staleness(node), 'the newest key record is incomplete or invalid')
  await node.take(...rekey(node.authority.trustState))
  t.ok(canRead(node, await publish(node, 1), invite, 0), 'the next record repairs it')
})

test('a damaged envelope is reported', async (t) => {
  const node = await started()
  const good = privateRelease(groupOf(node), 1)
  const bytes = copy(good.ext[0]!.bytes)
  bytes[bytes.length - 1]! ^= 1
  const keyring = new Keyring(deriveSlotKeys(invite, 0))
  const problem = (damaged: Bytes): string | null =>
    keyring.problemWith(node.authority.trustState, { ...good, ext: [{ tag: 128, bytes: damaged }] })
  t.is(problem(bytes), 'the envelope of the release does not contain its keys')
  t.ok(problem(bytes.subarray(0, 40))?.startsWith('envelope'))
})

test('all key records stay under 100 kB with 100 of 16,384 slots revoked', async (t) => {
  const large = inviteFile(1, 16_384)
  const node = await started(large)
  // Evenly spread slots need the largest cover.
  const slots = Array.from({ length: 100 }, (_, index) => Math.floor(index * 163.84))
  await revoke(node, large, slots)
  const parts = rekey(node.authority.trustState)
  await node.take(...parts.slice(1))
  t.is(staleness(node), 'the newest key record is incomplete or invalid')
  await node.take(...parts)
  await node.take(...rekey(node.authority.trustState, { added: [inviteFile(2)] }))
  const ids = heldRecords(node.authority.trustState).flatMap((record) => record.ids)
  const stored = ids.reduce((sum, id) => sum + node.authority.read(id)!.byteLength, 0)
  const one = parts.reduce((sum, part) => sum + wire(part).byteLength, 0)
  t.comment(`one record: ${one} bytes in ${parts.length} parts; stored: ${stored} bytes`)
  t.ok(stored < 100_000)
  const release = await publish(node, 1)
  t.alike([canRead(node, release, large, 163), canRead(node, release, large, 164)], [false, true])
})

test('a message for the signers opens for each of them, external ones included', async (t) => {
  const external = await deriveReaderPair(keyOf(3), async (message) => sign(message, person(3)))
  const trust = makeTrust({ ext: [privacyExtension([{ signer: keyOf(3), reader: external.key }])] })
  const message = fromText('exit 1')
  const sealed = sealToSigners(trust, message, new SeededRandom(1))
  t.is(sealed.byteLength, message.byteLength + 17 + 4 * 80)
  for (const pair of [boxPairOf(person(1)), boxPairOf(person(4)), external])
    t.ok(equal(openSealed(sealed, pair) ?? sealed, message))
  t.is(openSealed(sealed, boxPairOf(person(9))), null)
  t.is(openSealed(sealed.subarray(0, -1), external), null)
  t.is(openSealed(sealed.subarray(0, 50), external), null)
})

test("retired channels' variables never displace a key that a new server needs", (t) => {
  const groups = Array.from({ length: 300 }, (_, age) => `g${age}`)
  const retired = groups.slice(20, 280).map((group) => ({ group, isRetired: true }))
  const kept = keptGroups(groups, [...retired, { group: 'g299', isRetired: false }], ['g290'])
  t.is(kept.size, 128)
  t.alike(
    ['g0', 'g18', 'g20', 'g279', 'g290', 'g299'].filter((group) => kept.has(group)),
    ['g0', 'g20', 'g290', 'g299']
  )
})

test('a key record that nears its limit is reported before it overflows', async (t) => {
  const large = inviteFile(1, 65_535)
  const { trustState } = (await started(large)).authority
  const random = new SeededRandom(7)
  const slots = [
    ...new Set(Array.from({ length: 2_200 }, () => Math.floor(random.next() * 65_535)))
  ]
  const revoked = (count: number) => [{ invite: large.invite.invite, slots: slots.slice(0, count) }]
  const warning = (count: number): string => {
    let text = ''
    const out = {
      progress: noop,
      detail: noop,
      note: noop,
      id: toHex,
      warn: (line: string) => void (text = line)
    }
    warnOfRecordSize({ out }, trustState, revoked(count))
    return text
  }
  t.is(warning(800), '')
  t.ok(/^the key record is \d\d % full.*replace invite \w+, which has 1200/.test(warning(1_200)))
  t.ok(warning(2_000).startsWith('the key record overflows'))
  t.is(
    refusalOf(() => rekey(trustState, { revoked: revoked(2_000) })),
    'OVER_LIMIT'
  )
})

test('a full store keeps the record of a removed enroller until there is another', async (t) => {
  const node = await started()
  const release = privateRelease(groupOf(node), 1)
  const seqs = Array.from({ length: authoritySetMax }, (_, index) => index + 1)
  await node.take(...seqs.map((seq) => signRelease(network.id, makeRelease(network.id, { seq }))))
  const next = makeTrust({ version: 2, roles: { enrol: { members: [5] } }, ext: network.trust.ext })
  await node.take(signTrust(network.id, next, [1, 2, 3, 5]))
  t.is(node.authority.trustState.trust?.body.version, 2)
  t.ok(openRelease(node.authority.trustState, release, deriveSlotKeys(invite, 0)))
})
