/** Creates the signed trust and releases that a simulation starts from. */
import { assert } from '../../core/base/assert.ts'
import { alloc, type Bytes } from '../../core/base/bytes.ts'
import type { Random } from '../../core/base/ports.ts'
import { DAY, HOUR, SECOND } from '../../core/base/units.ts'
import { censusInterval, censusTtlMs, hourly } from '../../core/evidence/census/census-set.ts'
import type { EvidenceDraft } from '../../core/records/evidence/types.ts'
import { wireVersions } from '../../core/records/frames/connection.ts'
import { censusPlatforms } from '../../core/rollout/reporting/census.ts'
import { encodeBody, type KnownBody } from '../../core/records/authority/statement-body.ts'
import type { Policy } from '../../core/records/authority/policy.ts'
import type { Release } from '../../core/records/authority/release.ts'
import { ROLE, type Role, type RoleName } from '../../core/records/authority/roles.ts'
import { encodeCanonical, type Statement } from '../../core/records/authority/statement.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { emptyTrustState } from '../../core/trust/state/derive-state.ts'
import { zeroNetworkId, statementId } from '../../core/trust/ids.ts'
import { admit } from '../../core/trust/intake/admit.ts'
import { keyPairFromSeed, type KeyPair } from '../../core/trust/keys.ts'
import { signStatement } from '../../core/trust/sign.ts'

/** The issue time of every simulated release, in unix ms: a whole hour in November 2025. */
export const simEpochMs = 490_000 * HOUR

/** Age of the trust and certificates, enough to satisfy every minimum-age rule. */
const ageMs = 300 * DAY
const name = 'rehearsal'

export const simPlatform = 'linux-x64'
export const simChannel = 'stable'

/** A network with one signer, a release that all nodes run, and a new one to roll out. */
export interface SimNetwork {
  readonly id: Bytes
  /** The trust state before and after the new release is admitted. */
  readonly before: TrustState
  readonly trustState: TrustState
  /** Ids of the old and the new release. */
  readonly old: Bytes
  readonly release: Bytes
  /** When certificates were issued, in ms. */
  readonly joinedMs: number
}

/** Generates a network and signs both releases under `policy`, with real signatures. */
export function createSimNetwork(
  random: Random,
  policy: Policy,
  membership: Trust['membership'] = 'enrolled'
): SimNetwork {
  const pair = keyPairFromSeed(random.fill(alloc(32)))
  const trust = { ...buildTrust(pair, random.fill(alloc(32))), membership }
  const first = signBody(zeroNetworkId, { tag: 'trust', trust }, pair)
  const id = statementId(first.canonical)
  const context = { network: id, pair, policy, random }
  const old = buildRelease(context, { seq: 1, issuedMs: simEpochMs - 60 * DAY })
  const release = buildRelease(context, { seq: 2, issuedMs: simEpochMs })
  const before = mustAdmit(mustAdmit(emptyTrustState(id), first), old)
  return {
    id,
    before,
    trustState: mustAdmit(before, release),
    old: statementId(old.canonical),
    release: statementId(release.canonical),
    joinedMs: simEpochMs - ageMs
  }
}

/** The census entry of a node that runs the old release, between rollouts. */
export function earlierCensus({ id, old }: SimNetwork, atMs: number): EvidenceDraft {
  const census = {
    running: old.slice(0, 8),
    protoLow: wireVersions.low,
    protoHigh: wireVersions.high,
    eraBits: 0,
    migratable: true,
    platform: censusPlatforms.indexOf(simPlatform) + 1,
    flags: 0
  }
  const header = { subject: id.slice(0, 16), stage: 0, interval: censusInterval(atMs), seq: 0 }
  return { ...header, ttlS: censusTtlMs(hourly) / SECOND, body: { tag: 'census', census } }
}

function buildTrust({ key }: KeyPair, feed: Bytes): Trust {
  const names: readonly RoleName[] = ['root', 'release', 'brake', 'enrol']
  const members = [{ key, label: 'signer', draw: null, organisation: null }]
  const roles: readonly Role[] = names.map((role) => ({ role: ROLE[role], threshold: 1, members }))
  return {
    name,
    version: 1,
    epoch: 1,
    issuedMs: simEpochMs - ageMs,
    expiresMs: simEpochMs + 365 * DAY,
    roles,
    membership: 'enrolled',
    access: 'any',
    feeds: [feed],
    protoLow: 1,
    protoHigh: 1,
    ext: []
  }
}

interface ReleaseContext {
  readonly network: Bytes
  readonly pair: KeyPair
  readonly policy: Policy
  readonly random: Random
}

function buildRelease(
  { network, pair, policy, random }: ReleaseContext,
  { seq, issuedMs }: { readonly seq: number; readonly issuedMs: number }
): Statement {
  const release: Release = {
    head: { trustVersion: 1, trustId: network, issuedMs },
    channel: simChannel,
    epoch: 1,
    seq,
    label: `r${seq}`,
    notes: '',
    kind: 'code',
    supersedes: null,
    fixes: null,
    floor: { tag: 'none' },
    drawSigners: [],
    drawNumber: null,
    artifacts: [
      {
        component: '',
        platform: simPlatform,
        treeDigest: random.fill(alloc(32)),
        entries: 1,
        bytes: 1,
        tree: { key: random.fill(alloc(32)), blocks: 2, bytes: 2 },
        patch: null
      }
    ],
    source: null,
    policy,
    ext: []
  }
  return signBody(network, { tag: 'release', release }, pair)
}

function signBody(network: Bytes, body: KnownBody, pair: KeyPair): Statement {
  const { type, bytes } = encodeBody(body)
  const canonical = encodeCanonical(network, type, bytes)
  return { network, type, body: bytes, canonical, entries: [signStatement(canonical, pair)] }
}

function mustAdmit(trustState: TrustState, statement: Statement): TrustState {
  const verdict = admit(trustState, statement, simEpochMs)
  assert(verdict.tag === 'admitted', `a generated statement is admitted, not ${verdict.tag}`)
  return verdict.trustState
}
