import { alloc, equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import { isOtaError } from '../../core/base/errors.ts'
import { decodeMembership } from '../../core/records/authority/membership.ts'
import { isPrivate } from '../../core/records/authority/privacy.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import type { Heads } from '../../core/records/frames/authority.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { verifyMembership } from '../../core/trust/membership.ts'
import { findRevoke } from '../../core/trust/revocations.ts'
import { readerKeys, signerRoles } from '../../core/trust/private/readers.ts'
import { isBelowCheckpoint } from '../../core/trust/state/derive-state.ts'
import { authorityDigest } from '../../core/trust/queries/state-digest.ts'
import type { AuthoritySource } from './context.ts'

/** The members of the authority that gossip uses. */
export interface GossipAuthority extends Omit<
  AuthoritySource,
  | 'heads'
  | 'access'
  | 'privacy'
  | 'isSignerKey'
  | 'isOpen'
  | 'protoLow'
  | 'member'
  | 'membershipRules'
  | 'grounds'
> {
  readonly trustState: TrustState
}

const emptyHeads: Heads = { trustVersion: 0, digest: alloc(32) }

const signerKeys = new WeakMap<Trust, ReadonlySet<string>>()

function signerKeysOf({ trust }: TrustState): ReadonlySet<string> {
  if (trust === null) return new Set()
  const { body } = trust
  const keys =
    signerKeys.get(body) ?? new Set([...body.feeds, ...readerKeys(body, signerRoles)].map(toHex))
  signerKeys.set(body, keys)
  return keys
}

/** Adapts the authority to `AuthoritySource`, computing the digest once per trust state. */
export function createAuthoritySource(authority: GossipAuthority): AuthoritySource {
  let cachedState: TrustState | null = null
  let heads = emptyHeads
  const currentHeads = (): Heads => {
    const { trustState } = authority
    if (trustState === cachedState) return heads
    cachedState = trustState
    const version = trustState.trust?.body.version ?? 0
    heads =
      version === 0 ? emptyHeads : { trustVersion: version, digest: authorityDigest(trustState) }
    return heads
  }
  return {
    heads: currentHeads,
    access: () => authority.trustState.trust?.body.access ?? 'any',
    privacy() {
      const { trustState } = authority
      if (trustState.trust === null || isBelowCheckpoint(trustState)) return 'unknown'
      return isPrivate(trustState.trust.body) ? 'private' : 'public'
    },
    isSignerKey: (key) => signerKeysOf(authority.trustState).has(toHex(key)),
    isOpen: () => authority.trustState.trust?.body.membership === 'open',
    protoLow: () => authority.trustState.trust?.body.protoLow ?? 0,
    member(wire, nowMs) {
      try {
        const result = verifyMembership(authority.trustState, decodeMembership(wire), nowMs)
        return result.tag === 'member' ? result.certificate.node : null
      } catch (error) {
        if (!isOtaError(error)) throw error
        return null
      }
    },
    membershipRules() {
      const { trust, revokes } = authority.trustState
      // Under one trust, revokes are only ever added.
      return trust === null ? '' : `${toHex(trust.id)} ${revokes.length}`
    },
    grounds(membership, peerTrust) {
      const { trustState } = authority
      const { trust } = trustState
      const ids: (Bytes | undefined)[] = [
        trust !== null && trust.body.version > peerTrust ? trust.id : undefined,
        membership === null
          ? undefined
          : findRevoke(trustState, decodeMembership(membership).certificate)?.id
      ]
      const offered = authority.list(peerTrust)
      return ids.flatMap((id) => offered.filter((offer) => id !== undefined && equal(offer.id, id)))
    },
    intake: (bytes, from) => authority.intake(bytes, from),
    list: (peerTrust) => authority.list(peerTrust),
    read: (id) => authority.read(id),
    wants: (ids) => authority.wants(ids),
    hadDigest: (digest) => equal(currentHeads().digest, digest) || authority.hadDigest(digest),
    height: (channel) => authority.height(channel),
    onChange: (fn) => authority.onChange(fn)
  }
}
