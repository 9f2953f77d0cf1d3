import sodium from 'sodium-native'
import { alloc, concat, equal, type Bytes } from '../../../lib/core/base/bytes.ts'
import { DAY, MINUTE } from '../../../lib/core/base/units.ts'
import {
  decodeCertificate,
  decodeInvite,
  decodeMembership,
  encodeCertificate,
  encodeInvite,
  type CertificateFields,
  type InviteFields,
  type Membership
} from '../../../lib/core/records/authority/membership.ts'
import { sign, type KeyPair } from '../../../lib/core/trust/keys.ts'
import { SlotRegistry, type SlotClaimResult } from '../../../lib/core/trust/slot-registry.ts'
import {
  keyOf,
  makeMembership,
  nodePair,
  person,
  testNowMs
} from '../../support/core/statements.ts'
import type { FuzzRandom } from './random.ts'
import { mutateBytes, mutateValue, splice } from './mutate.ts'
import {
  attempt,
  assertSanity,
  refusedWith,
  taken,
  tryEncode,
  type FuzzInput,
  type Outcome,
  type Target
} from './target.ts'
import { network, startStates } from './corpus.ts'

/** Fuzzes invites, certificates and slot assignment. */
export const members: Target = { name: 'memberships', weight: 8, sanity, run }

const scene = startStates.find(({ name }) => name === 'trust 1 and its life')!
const enroller = person(4)
/** Slot 3 of invite 2 is revoked in this state. */
const invitePair = (invite: number): KeyPair => nodePair(1_000_000 + invite)

const inviteFields = (invite: number): InviteFields => ({
  network: network.id,
  invite: invitePair(invite).key,
  issuedMs: testNowMs - 365 * DAY,
  notAfterMs: testNowMs + 30 * DAY,
  slots: 20,
  weight: 1,
  rights: 1,
  labels: [
    { name: 'operator', value: 'Straßenbahn GmbH' },
    { name: 'region', value: 'eu' }
  ],
  enrol: keyOf(4),
  ext: []
})

const certificateFields = (invite: number, slot: number, node: number): CertificateFields => ({
  network: network.id,
  invite: invitePair(invite).key,
  slot,
  node: nodePair(node).key,
  issuedMs: testNowMs - 200 * DAY
})

const signedBy = (canonical: Bytes, pair: KeyPair): Bytes =>
  concat([canonical, sign(canonical, pair)])

function membershipOf(invite: number, slot: number, node: number): Bytes {
  return concat([
    signedBy(encodeInvite(inviteFields(invite)), enroller),
    signedBy(encodeCertificate(certificateFields(invite, slot, node)), invitePair(invite))
  ])
}

export const invites: readonly Bytes[] = [1, 2].map((invite) =>
  signedBy(encodeInvite(inviteFields(invite)), enroller)
)
const certificates = [1, 2].map((invite) =>
  signedBy(encodeCertificate(certificateFields(invite, 5, 40)), invitePair(invite))
)
const good: readonly Bytes[] = [membershipOf(1, 5, 40), membershipOf(2, 6, 41)]
/** Existing members: one in slot 7 and two that clash in slot 8. */
const memberList: readonly Membership[] = [
  [7, 50],
  [8, 51],
  [8, 52]
].map(([slot, node]) => decodeMembership(membershipOf(1, slot!, node!)))

function slotsNow(): SlotRegistry {
  const slots = new SlotRegistry(scene.trustState)
  for (const record of memberList) slots.addMembership(record, testNowMs)
  return slots
}

async function sanity(): Promise<void> {
  for (const bytes of good) {
    const member = slotsNow().addMembership(decodeMembership(bytes, network.id), testNowMs)
    assertSanity(member.tag === 'added', `a good membership is ${member.tag}`)
  }
  const other = makeMembership({ network: network.id, slot: 1, node: 60 })
  assertSanity(
    slotsNow().addMembership(other, testNowMs).tag === 'added',
    'another good membership'
  )
}

async function run(random: FuzzRandom, offered: FuzzInput): Promise<Outcome> {
  switch (random.below(8)) {
    case 0:
      return await readRecord(random, offered, { what: 'an invite', list: invites })
    case 1:
      return await readRecord(random, offered, { what: 'a certificate', list: certificates })
    default:
      return await runMembership(random, offered)
  }
}

interface Records {
  readonly what: 'an invite' | 'a certificate'
  readonly list: readonly Bytes[]
}

async function readRecord(
  random: FuzzRandom,
  offered: FuzzInput,
  { what, list }: Records
): Promise<Outcome> {
  const bytes = random.pick(list)
  const from = random.pick([...invites, ...certificates])
  const mutated = random.chance(1, 4) ? splice(bytes, from, random) : mutateBytes(bytes, random)
  offered.what = what
  offered.bytes = mutated
  const wrong = 'non-canonical encoding'
  if (what === 'an invite') {
    return await attempt(
      () => decodeInvite(mutated),
      (record) => (equal(concat([encodeInvite(record), record.signature]), mutated) ? null : wrong)
    )
  }
  return await attempt(
    () => decodeCertificate(mutated),
    (record) =>
      equal(concat([encodeCertificate(record), record.signature]), mutated) ? null : wrong
  )
}

async function runMembership(random: FuzzRandom, offered: FuzzInput): Promise<Outcome> {
  const bytes = membership(random)
  offered.what = 'a membership'
  offered.bytes = bytes
  let claimed: SlotClaimResult | null = null
  const outcome = await attempt(
    () => {
      const read = decodeMembership(bytes, network.id)
      claimed = slotsNow().addMembership(read, testNowMs)
      return { read, claimed }
    },
    ({ read, claimed: result }) =>
      result.tag === 'refused' ? null : membershipViolation(read, result)
  )
  // The compiler does not see the assignment in the callback.
  const result = claimed as SlotClaimResult | null
  if (result?.tag === 'refused') return refusedWith(result.code)
  if (result?.tag === 'clash') return { ...refusedWith('SLOT_CLASH'), fault: outcome.fault }
  return outcome.taken ? taken(outcome.fault) : outcome
}

/** Independently checks the signatures, enroller, slot and dates. */
function membershipViolation(
  { invite, certificate }: Membership,
  result: SlotClaimResult
): string | null {
  const { node, slot, issuedMs } = certificate
  if (result.tag === 'known') {
    const isStored = memberList.some((record) => equal(record.certificate.node, node))
    return isStored ? null : 'reported as known but not a member'
  }
  if (result.tag === 'clash' && slot === 8 && equal(invite.invite, invitePair(1).key)) return null
  const isSigned =
    sodium.crypto_sign_verify_detached(invite.signature, invite.canonical, keyOf(4)) &&
    sodium.crypto_sign_verify_detached(certificate.signature, certificate.canonical, invite.invite)
  if (!isSigned) return 'admitted without the signatures of enroller and invite'
  const isInside = slot < invite.slots && issuedMs >= invite.issuedMs
  const isEnded = invite.notAfterMs !== 0 && issuedMs > invite.notAfterMs
  if (!isInside || isEnded || issuedMs > testNowMs + 5 * MINUTE) return 'admitted out of its bounds'
  const isRevoked = equal(invite.invite, invitePair(2).key) && slot === 3
  return isRevoked ? 'admitted in a revoked slot' : null
}

function membership(random: FuzzRandom): Bytes {
  const bytes = random.pick(good)
  switch (random.below(6)) {
    case 0:
      return mutateBytes(bytes, random)
    case 1:
      return splice(bytes, random.pick(good), random)
    case 2:
      return concat([random.pick(invites), random.pick(certificates)])
    default:
      return mutateAndResign(random)
  }
}

/** Mutates fields and re-signs both records, sometimes with the wrong keys. */
function mutateAndResign(random: FuzzRandom): Bytes {
  const number = 1 + random.below(2)
  const spots = [3, 5, 7, 8, 19, 20, 65_535]
  const times = [0, testNowMs - 400 * DAY, testNowMs + 4 * MINUTE, testNowMs + DAY, 2 ** 53 - 1]
  const base = certificateFields(number, random.pick(spots), 40 + random.below(14))
  const dated = random.chance(1, 3) ? { ...base, issuedMs: random.pick(times) } : base
  const keyed = random.chance(1, 8) ? { ...dated, node: alloc(32) } : dated
  const certificate = random.chance(1, 3) ? mutateValue(keyed, random) : keyed
  const invite = inviteFields(number)
  const free = random.chance(1, 2) ? { ...invite, notAfterMs: random.pick(times) } : invite
  const changed = random.chance(1, 3) ? mutateValue(free, random) : free
  const enrollers = [enroller, enroller, enroller, person(5), invitePair(number)]
  const issuers = [invitePair(number), invitePair(number), invitePair(3), enroller]
  const bytes = tryEncode(() =>
    concat([
      signedBy(encodeInvite(changed), random.pick(enrollers)),
      signedBy(encodeCertificate(certificate), random.pick(issuers))
    ])
  )
  return bytes ?? mutateBytes(random.pick(good), random)
}
