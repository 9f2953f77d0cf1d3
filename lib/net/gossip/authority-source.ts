import { alloc, equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import { decodeMembership } from '../../core/records/authority/membership.ts'
import { isPrivate } from '../../core/records/authority/privacy.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import type { Heads, AuthId } from '../../core/records/frames/authority.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { hasMembershipEnded, isSigned, verifyMembership } from '../../core/trust/membership.ts'
import { findRevoke, revokesVersion } from '../../core/trust/revocations.ts'
import { readerKeys, signerRoles } from '../../core/trust/private/readers.ts'
import { isBelowCheckpoint } from '../../core/trust/state/derive-state.ts'
import { authorityDigest } from '../../core/trust/queries/state-digest.ts'
import type { Authority } from '../../core/authority/authority.ts'
import { carriedReleases, hasLostQuorum } from '../../core/authority/statement-exchange.ts'
import { memoize } from '../../core/base/memoize.ts'
import { orNull } from '../../core/base/errors.ts'
import { allChanges, variablesDigest } from '../../core/trust/state/variable-changes.ts'
import type { RemoteRequest } from '../../core/records/frames/remote.ts'
import { maySend } from '../../core/trust/queries/release-permission.ts'
import type { RoleName } from '../../core/records/authority/roles.ts'
import { hasKey, roleMembers, trustKeys } from '../../core/trust/state/quorum.ts'

/** The members of the authority that gossip uses. */
export type GossipAuthority = Pick<
  Authority,
  'trustState' | 'intake' | 'list' | 'read' | 'wants' | 'hadDigest' | 'height' | 'onChange'
>

export type AuthoritySource = ReturnType<typeof createAuthoritySource>

const emptyHeads: Heads = { trustVersion: 0, digest: alloc(32) }

const signerKeys = new WeakMap<Trust, ReadonlySet<string>>()

function signerKeysOf({ trust }: TrustState): ReadonlySet<string> {
  if (trust === null) return new Set()
  const { body } = trust
  const signing = () => signerRoles.flatMap((role) => roleMembers(body, role).map(({ key }) => key))
  const keys =
    signerKeys.get(body) ??
    new Set([...body.feeds, ...readerKeys(body, signerRoles), ...signing()].map(toHex))
  signerKeys.set(body, keys)
  return keys
}

function membershipRulesOf(trustState: TrustState): string {
  const { trust } = trustState
  return trust === null ? '' : `${toHex(trust.id)} ${revokesVersion(trustState)}`
}

const headsOf = memoize((trustState: TrustState): Heads => {
  const trustVersion = trustState.trust?.body.version ?? 0
  return trustVersion === 0 ? emptyHeads : { trustVersion, digest: authorityDigest(trustState) }
})

/** What a peer needs to learn who has access: the trusts that it lacks, and its own revoke. */
function grounds(
  authority: GossipAuthority,
  membership: Bytes | null,
  peerTrust: number
): readonly AuthId[] {
  const { trustState } = authority
  const trusts = trustState.trusts.filter(({ body }) => body.version > peerTrust)
  if (trusts.length === 0 && membership === null) return []
  const revoke = membership && findRevoke(trustState, decodeMembership(membership).certificate)
  const offered = authority.list(peerTrust)
  return [...trusts, ...(revoke ? [revoke] : [])].flatMap(({ id }) =>
    offered.filter((offer) => equal(offer.id, id))
  )
}

/** The view of the authority that gossip needs. It computes the digest once per trust state. */
export function createAuthoritySource(authority: GossipAuthority) {
  const currentHeads = (): Heads => headsOf(authority.trustState)
  return {
    /** Version of the trust (0: none yet) and authority digest. */
    heads: currentHeads,
    variablesDigest: () => variablesDigest(authority.trustState),
    hasVariables: () => allChanges(authority.trustState).length > 0,
    carriedReleases: () => carriedReleases(authority.trustState).map(toHex),
    lacksSignatures: () => [...authority.trustState.held.values()].some(hasLostQuorum),
    access: () => authority.trustState.trust?.body.access ?? 'any',
    /** `unknown` until there is a trust, and until it has reached the join string's checkpoint. */
    privacy(): 'unknown' | 'public' | 'private' {
      const { trustState } = authority
      if (trustState.trust === null || isBelowCheckpoint(trustState)) return 'unknown'
      return isPrivate(trustState.trust.body) ? 'private' : 'public'
    },
    /** Whether the trust lists this feed, or a signer with this signing or reader key. */
    isSignerKey: (key: Bytes) => signerKeysOf(authority.trustState).has(toHex(key)),
    /** Whether a trust lists this signing key in any role; by default the current trust. */
    listsKey(key: Bytes, version = currentHeads().trustVersion): boolean {
      const trust = authority.trustState.trusts.find(({ body }) => body.version === version)
      return trust !== undefined && trustKeys(trust.body).some((listed) => equal(listed, key))
    },
    hasRole(key: Bytes, roles: readonly RoleName[]): boolean {
      const { trust } = authority.trustState
      return trust !== null && roles.some((role) => hasKey(trust.body, role, key))
    },
    maySend(request: RemoteRequest): boolean {
      const { trust } = authority.trustState
      return trust !== null && maySend(trust.body, request)
    },
    /** Whether nodes report without an invite. */
    isOpen: () => authority.trustState.trust?.body.membership === 'open',
    /** Minimum protocol version required by the trust. */
    protoLow: () => authority.trustState.trust?.body.protoLow ?? 0,
    /** Returns the reporting key of an encoded membership, or null if the trust rejects it. */
    member(wire: Bytes, nowMs: number): Bytes | null {
      const result = orNull(() =>
        verifyMembership(authority.trustState, decodeMembership(wire), nowMs)
      )
      return result?.tag === 'member' ? result.certificate.node : null
    },
    /** Whether the membership was issued in this network, and has been revoked or has ended. */
    isFormerMember(wire: Bytes): boolean {
      const membership = decodeMembership(wire)
      return hasMembershipEnded(authority.trustState, membership) && isSigned(membership)
    },
    /** Changes whenever a membership may have ended. Empty until there is a trust. */
    membershipRules: () => membershipRulesOf(authority.trustState),
    grounds: (membership: Bytes | null, peerTrust: number) =>
      grounds(authority, membership, peerTrust),
    intake: (bytes: Bytes, from: string) => authority.intake(bytes, from),
    list: (peerTrust: number) => authority.list(peerTrust),
    read: (id: Bytes) => authority.read(id),
    wants: (ids: readonly AuthId[]) => authority.wants(ids),
    hadDigest: (digest: Bytes) =>
      equal(currentHeads().digest, digest) || authority.hadDigest(digest),
    height: (channel: string) => authority.height(channel),
    onChange: (fn: () => void) => authority.onChange(fn)
  }
}
