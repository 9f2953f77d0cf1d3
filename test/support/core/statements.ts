import { equal, type Bytes } from '../../../lib/core/base/bytes.ts'
import { DAY } from '../../../lib/core/base/units.ts'
import { encodeBody, type KnownBody } from '../../../lib/core/records/authority/statement-body.ts'
import type { Control } from '../../../lib/core/records/authority/control.ts'
import type { Era } from '../../../lib/core/records/authority/era.ts'
import {
  encodeCertificate,
  encodeInvite,
  encodeMembership,
  type CertificateFields,
  type InviteFields,
  type Membership
} from '../../../lib/core/records/authority/membership.ts'
import type { Artifact, Release } from '../../../lib/core/records/authority/release.ts'
import type { Revoke } from '../../../lib/core/records/authority/revoke.ts'
import {
  ROLE,
  type Member,
  type Role,
  type RoleName
} from '../../../lib/core/records/authority/roles.ts'
import {
  encodeCanonical,
  encodeStatement,
  type Entry,
  type Statement
} from '../../../lib/core/records/authority/statement.ts'
import type { Trust } from '../../../lib/core/records/authority/trust.ts'
import { testPolicy } from './policy.ts'
import { buildAnchor, proofAt, type DrawAnchor } from '../../../lib/core/trust/draw.ts'
import { hash } from '../../../lib/core/trust/hash.ts'
import { zeroNetworkId, statementId } from '../../../lib/core/trust/ids.ts'
import { keyPairFromSeed, sign, type KeyPair } from '../../../lib/core/trust/keys.ts'
import { signStatement } from '../../../lib/core/trust/sign.ts'

/**
 * Deterministic builders for keys, trusts and statements. Signers and nodes are identified by
 * number.
 */

/** The fixed test time: 2025-10-09, in Unix ms. */
export const testNowMs = 1_760_000_000_000

/** The key pair of signer `n`. */
export function person(n: number): KeyPair {
  return keyPairFromSeed(hash([Uint8Array.of(n & 255, (n >> 8) & 255, (n >> 16) & 255)]))
}

export function keyOf(n: number): Bytes {
  return person(n).key
}

/** A placeholder id or core key. */
export function idOf(n: number): Bytes {
  return hash([Uint8Array.of(1, n & 255, (n >> 8) & 255)])
}

/** Reporting key and swarm seed of node `n`, distinct from all signer keys. */
export function nodePair(n: number): KeyPair {
  return keyPairFromSeed(hash([Uint8Array.of(2, n & 255, (n >> 8) & 255, (n >> 16) & 255)]))
}

export interface RoleSpec {
  readonly members: readonly number[]
  readonly threshold?: number
  /** Role `build`: the organisation of a member, by number; else `org-N`. */
  readonly organisations?: Readonly<Record<number, string>>
}

export interface TrustSpec extends Partial<Omit<Trust, 'roles'>> {
  /** Role `draw` needs `anchors`. Role `build` defaults to one organisation per member. */
  readonly roles?: Partial<Record<RoleName, RoleSpec>>
  readonly anchors?: readonly DrawAnchor[]
}

/** Signers 1 to 3: any two for root and release, any one for brake. Signer 4 enrols. */
export const testRoles: Partial<Record<RoleName, RoleSpec>> = {
  root: { members: [1, 2, 3], threshold: 2 },
  release: { members: [1, 2, 3], threshold: 2 },
  brake: { members: [1, 2, 3], threshold: 1 },
  enrol: { members: [4], threshold: 1 }
}

/** A valid trust, by default version 1 with `testRoles`. */
export function makeTrust({ roles, anchors = [], ...fields }: TrustSpec = {}): Trust {
  return {
    name: 'demo',
    version: 1,
    epoch: 1,
    issuedMs: testNowMs - 30 * DAY,
    expiresMs: testNowMs + 365 * DAY,
    roles: makeRoles({ ...testRoles, ...roles }, anchors),
    membership: 'enrolled',
    access: 'any',
    feeds: [idOf(9)],
    protoLow: 1,
    protoHigh: 1,
    ext: [],
    ...fields
  }
}

function makeRoles(
  specs: Partial<Record<RoleName, RoleSpec>>,
  anchors: readonly DrawAnchor[]
): readonly Role[] {
  const roles: Role[] = []
  for (const [name, number] of Object.entries(ROLE) as [RoleName, number][]) {
    const spec = specs[name]
    if (spec === undefined || spec.members.length === 0) continue
    roles.push({
      role: number,
      threshold: spec.threshold ?? 1,
      members: spec.members.map((n) => {
        const member = makeMember(n, name, anchors)
        const organisation = spec.organisations?.[n] ?? member.organisation
        return { ...member, organisation }
      })
    })
  }
  return roles
}

function makeMember(n: number, role: RoleName, anchors: readonly DrawAnchor[]): Member {
  const key = keyOf(n)
  const anchor = anchors.find((item) => equal(item.key, key))
  return {
    key,
    label: `p${n}`,
    draw: role === 'draw' && anchor ? { root: anchor.root, first: 0 } : null,
    organisation: role === 'build' ? `org-${n}` : null
  }
}

/** The anchor of draw signer `n`; building one takes about 50 ms, so keep it. */
export function makeAnchor(n: number): DrawAnchor {
  return buildAnchor(keyOf(n), hash([Uint8Array.of(3, n & 255)]))
}

/** An artifact with placeholder cores. */
export function makeArtifact(n = 1, platform = 'linux-x64'): Artifact {
  return {
    component: '',
    platform,
    treeDigest: idOf(1_000 + n),
    entries: 3,
    bytes: 4_096,
    tree: { key: idOf(2_000 + n), blocks: 4, bytes: 5_000 },
    patch: null
  }
}

/** A network id and its first trust. */
export interface TestNetwork {
  readonly id: Bytes
  readonly trust: Trust
  /** The first trust, signed by every key it lists. */
  readonly first: Statement
}

/** Creates a network with a fully signed first trust. */
export function foundNetwork(spec: TrustSpec = {}): TestNetwork {
  const trust = makeTrust(spec)
  const { bytes } = encodeBody({ tag: 'trust', trust })
  const canonical = encodeCanonical(zeroNetworkId, 1, bytes)
  const listed = new Set(
    trust.roles.flatMap(({ members }) => members.map((member) => member.label))
  )
  const signers = [...listed].map((label) => Number(label.slice(1)))
  const bare = { network: zeroNetworkId, type: 1, body: bytes, canonical, entries: [] }
  return { id: statementId(canonical), trust, first: signed(bare, signers) }
}

/** A statement header. The id of the first trust is the network id. */
export function headUnder(
  trustVersion: number,
  trustId: Bytes,
  issuedMs = testNowMs
): Release['head'] {
  return { trustVersion, trustId, issuedMs }
}

/** Defaults to epoch 1, seq 1 of `stable` under the first trust. */
export function makeRelease(network: Bytes, fields: Partial<Release> = {}): Release {
  return {
    head: headUnder(1, network),
    channel: 'stable',
    epoch: 1,
    seq: 1,
    label: '1.0.0',
    notes: '',
    kind: 'code',
    supersedes: null,
    fixes: null,
    floor: { tag: 'none' },
    drawSigners: [],
    drawNumber: null,
    artifacts: [makeArtifact()],
    source: null,
    policy: testPolicy(),
    ext: [],
    ...fields
  }
}

/** Defaults to a pause under the first trust. */
export function makeControl(
  network: Bytes,
  release: Bytes,
  fields: Partial<Control> = {}
): Control {
  return {
    head: headUnder(1, network),
    action: 'pause',
    release,
    resume: 0,
    floor: { tag: 'none' },
    stage: 0,
    lifts: [],
    exclude: [],
    reason: '',
    ext: [],
    ...fields
  }
}

export function makeEra(network: Bytes, fields: Partial<Era> = {}): Era {
  return {
    head: headUnder(1, network),
    action: 'announce',
    name: 'fork-one',
    bit: 0,
    seq: 1,
    source: 'time',
    counter: '',
    at: 0,
    noticeMs: 7 * DAY,
    thresholdPpm: 950_000,
    censuses: 3,
    onShort: 'postpone',
    ext: [],
    ...fields
  }
}

export function makeRevoke(network: Bytes, invite: Bytes, fields: Partial<Revoke> = {}): Revoke {
  return { head: headUnder(1, network), invite, slots: [], ext: [], ...fields }
}

/** A statement of `network` without signatures. */
export function unsigned(network: Bytes, body: KnownBody): Statement {
  const { type, bytes } = encodeBody(body)
  const canonical = encodeCanonical(network, type, bytes)
  return { network, type, body: bytes, canonical, entries: [] }
}

/** The signature entry of signer `n`. */
export function entryOf(statement: Statement, n: number, proof: Bytes | null = null): Entry {
  return signStatement(statement.canonical, person(n), proof)
}

/** Returns the statement with added signatures. */
export function signed(statement: Statement, signers: readonly number[]): Statement {
  const entries = signers.map((n) => entryOf(statement, n))
  return { ...statement, entries: [...statement.entries, ...entries] }
}

export function signTrust(network: Bytes, trust: Trust, signers: readonly number[]): Statement {
  return signed(unsigned(network, { tag: 'trust', trust }), signers)
}

export function signRelease(
  network: Bytes,
  release: Release,
  signers: readonly number[] = [1, 2]
): Statement {
  return signed(unsigned(network, { tag: 'release', release }), signers)
}

export function signControl(
  network: Bytes,
  control: Control,
  signers: readonly number[] = [1, 2]
): Statement {
  return signed(unsigned(network, { tag: 'control', control }), signers)
}

export function signEra(network: Bytes, era: Era, signers: readonly number[] = [1, 2]): Statement {
  return signed(unsigned(network, { tag: 'era', era }), signers)
}

export function signRevoke(
  network: Bytes,
  revoke: Revoke,
  signers: readonly number[] = [4]
): Statement {
  return signed(unsigned(network, { tag: 'revoke', revoke }), signers)
}

/** A draw signer's entry with the one-time value for `drawNumber`. */
export function drawEntry(
  statement: Statement,
  n: number,
  anchor: DrawAnchor,
  drawNumber: number
): Entry {
  return entryOf(statement, n, proofAt(anchor, drawNumber))
}

export function idOfStatement(statement: Statement): Bytes {
  return statementId(statement.canonical)
}

/** Encodes a statement for transport. */
export function wire(statement: Statement): Bytes {
  return encodeStatement(statement)
}

export interface MembershipSpec {
  readonly network: Bytes
  /** Number of the invite; its key is `nodePair(1_000_000 + invite)`. */
  readonly invite?: number
  readonly inviteFields?: Partial<InviteFields>
  readonly slot: number
  /** Number of the node; its key is `nodePair(node)`. */
  readonly node: number
  readonly certificateFields?: Partial<CertificateFields>
  /** Signer number of the enroller; defaults to 4. */
  readonly enroller?: number
}

/** A membership of node `node` in `slot`, a year old, signed by its enroller and its invite. */
export function makeMembership(spec: MembershipSpec): Membership {
  const { network, slot, node, enroller = 4, invite = 1 } = spec
  const invitePair = nodePair(1_000_000 + invite)
  const issuedMs = testNowMs - 365 * DAY
  const inviteC = encodeInvite({
    network,
    invite: invitePair.key,
    issuedMs,
    notAfterMs: 0,
    slots: 64,
    weight: 1,
    rights: 0,
    labels: [],
    enrol: keyOf(enroller),
    ext: [],
    ...spec.inviteFields
  })
  const certificateC = encodeCertificate({
    network,
    invite: invitePair.key,
    slot,
    node: nodePair(node).key,
    issuedMs,
    ...spec.certificateFields
  })
  return encodeMembership(
    { canonical: inviteC, signature: sign(inviteC, person(enroller)) },
    { canonical: certificateC, signature: sign(certificateC, invitePair) }
  )
}
