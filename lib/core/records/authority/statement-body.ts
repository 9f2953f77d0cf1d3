/**
 * Encodes and decodes the body of a signed statement, such as a release, according to its type. A body can
 * have tagged extensions. Tags below 128 are critical: a node that does not know one must not act on the
 * statement. A trust is the signed list of a network's keys.
 */

import { unreachable } from '../../base/assert.ts'
import { equal, isZero, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import { memoize } from '../../base/memoize.ts'
import { isCritical, type Ext } from '../codec/collections.ts'
import { decodeControl, encodeControl } from './control.ts'
import { decodeEra, encodeEra } from './era.ts'
import type { Head } from './common-fields.ts'
import { decodeRelease, encodeRelease } from './release.ts'
import { decodeRevoke, encodeRevoke } from './revoke.ts'
import { STATEMENT, type Body, type Statement } from './statement.ts'
import { ROLE } from './roles.ts'
import { decodeTrust, encodeTrust, type Trust } from './trust.ts'
import { decodeVariableChange, encodeVariableChange } from './variables.ts'

/** A body that this version knows. */
export type KnownBody = Exclude<Body, { readonly tag: 'unknown' }>

/** A home has hundreds of releases, and loading it asks for each more than once. */
const decodeReleaseOnce = memoize(decodeRelease)

const knownRoles: ReadonlySet<number> = new Set(Object.values(ROLE))

/** Wire type and bytes of a body; throws what its encoder throws. */
export function encodeBody(body: KnownBody): { readonly type: number; readonly bytes: Bytes } {
  const type = STATEMENT[body.tag]
  switch (body.tag) {
    case 'trust':
      return { type, bytes: encodeTrust(body.trust) }
    case 'release':
      return { type, bytes: encodeRelease(body.release) }
    case 'control':
      return { type, bytes: encodeControl(body.control) }
    case 'era':
      return { type, bytes: encodeEra(body.era) }
    case 'revoke':
      return { type, bytes: encodeRevoke(body.revoke) }
    case 'variables':
      return { type, bytes: encodeVariableChange(body.variables) }
    default:
      return unreachable(body)
  }
}

/**
 * Throws `UNSUPPORTED` for an unknown type below 128, `WRONG_NETWORK` if the network does not
 * match the body, or the body decoder's error. An unknown critical extension does not throw,
 * so that the statement is still stored and relayed: see `hasUnknownCritical`.
 */
export function decodeBody({ network, type, body }: Statement): Body {
  switch (type) {
    case STATEMENT.trust:
      return { tag: 'trust', trust: checkTrustNetwork(network, decodeTrust(body)) }
    case STATEMENT.release:
      return { tag: 'release', release: checkHead(network, decodeReleaseOnce(body)) }
    case STATEMENT.control:
      return { tag: 'control', control: checkHead(network, decodeControl(body)) }
    case STATEMENT.era:
      return { tag: 'era', era: checkHead(network, decodeEra(body)) }
    case STATEMENT.revoke:
      return { tag: 'revoke', revoke: checkHead(network, decodeRevoke(body)) }
    case STATEMENT.variables:
      return { tag: 'variables', variables: checkHead(network, decodeVariableChange(body)) }
    default:
      if (type >= 128) return { tag: 'unknown', type }
      throw new OtaError('UNSUPPORTED', `unknown statement type ${type}`, {
        hint: 'update ota-node to read it',
        facts: { type }
      })
  }
}

/** The policy extension tags that this version supports. */
export const policyTags = {
  metrics: 1,
  stops: 2,
  strata: 3,
  requiredAnalysis: 4,
  ballot: 16,
  endorser: 17,
  analysis: 132,
  pace: 133,
  releaseCommand: 134,
  immediate: 135,
  intermittent: 136,
  lastingHold: 137,
  verify: 138,
  hotfix: 139,
  acceptedFindings: 140,
  workChecks: 141,
  followerSpread: 144,
  checkedRollback: 147,
  firstStage: 148,
  testers: 149
} as const

/** The policy extensions that this version does not support. */
export function unknownInPolicy(ext: readonly Ext[]): readonly Ext[] {
  const known: readonly number[] = Object.values(policyTags)
  return ext.filter(({ tag }) => !known.includes(tag))
}

/** Whether the body has an unknown critical extension or role. Relay it, but do not act. */
export function hasUnknownCritical(body: Body): boolean {
  switch (body.tag) {
    case 'trust':
      return isCritical(body.trust.ext) || body.trust.roles.some(({ role }) => isUnknown(role))
    case 'release':
      return isCritical(body.release.ext) || isCritical(unknownInPolicy(body.release.policy.ext))
    case 'control':
      return isCritical(body.control.ext)
    case 'era':
      return isCritical(body.era.ext)
    case 'revoke':
      return isCritical(body.revoke.ext)
    case 'variables':
      return isCritical(body.variables.ext)
    case 'unknown':
      return false
    default:
      return unreachable(body)
  }
}

function isUnknown(role: number): boolean {
  return role < 128 && !knownRoles.has(role)
}

/** Only the first trust has a zero network id, because its own hash becomes that id. */
function checkTrustNetwork(network: Bytes, trust: Trust): Trust {
  if (isZero(network) === (trust.version === 1)) return trust
  throw new OtaError('WRONG_NETWORK', `trust version ${trust.version} with a wrong network id`, {
    facts: { version: trust.version }
  })
}

function checkHead<T extends { readonly head: Head }>(network: Bytes, body: T): T {
  const { trustVersion, trustId } = body.head
  const matches = !isZero(network) && (trustVersion > 1 || equal(trustId, network))
  if (matches) return body
  throw new OtaError('WRONG_NETWORK', `refers to trust ${trustVersion} of another network`, {
    facts: { trustVersion }
  })
}
