/** Helpers for gossip tests of brakes, attestations and beacons. */
import type { TestContext } from 'brittle'
import { alloc, toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { Pool } from '../../../lib/core/evidence/pool.ts'
import type { OfferResult } from '../../../lib/core/evidence/gossip-interface.ts'
import type { GossipAuthority } from '../../../lib/net/gossip/authority-source.ts'
import type { Evidence } from '../../../lib/core/records/evidence/types.ts'
import type { KeyPair } from '../../../lib/core/trust/keys.ts'
import { signEvidence, verifyEvidence } from '../../../lib/core/trust/sign.ts'
import { authorityDigest } from '../../../lib/core/trust/queries/state-digest.ts'
import type { Authority } from '../../../lib/core/authority/authority.ts'
import {
  foundNetwork,
  idOfStatement,
  makeArtifact,
  makeControl,
  makeRelease,
  makeTrust,
  person,
  signControl,
  signRelease,
  signTrust,
  testNowMs,
  testRoles,
  wire,
  type TestNetwork,
  type TrustSpec
} from '../core/statements.ts'
import { makeNodeWith, type Node, type NodeOptions } from './test-network.ts'

/** A test network with brake, build and beacon keys and one release. */
export interface ActNetwork extends TestNetwork {
  readonly release: Bytes
  /** Encoded statements: the first trust, the release and its pause. */
  readonly statements: { readonly first: Bytes; readonly release: Bytes; readonly pause: Bytes }
}

/** Signers 1 to 3 may brake, 5 to 7 are the default beacons, and 8 attests builds. */
export function actNetwork(
  beacons: readonly number[] = [5, 6, 7],
  spec: Omit<TrustSpec, 'roles'> = {}
): ActNetwork {
  const roles: TrustSpec['roles'] = {
    beacon: { members: beacons },
    build: { members: [8] }
  }
  const network = foundNetwork({ ...spec, roles })
  const release = signRelease(network.id, makeRelease(network.id))
  const id = idOfStatement(release)
  const pause = signControl(network.id, makeControl(network.id, id))
  const statements = { first: wire(network.first), release: wire(release), pause: wire(pause) }
  return { ...network, release: id, statements }
}

/** A pool that counts offers and signature checks. */
class CountingPool extends Pool {
  offers = 0
  readonly verified: { count: number }

  constructor(authority: Authority) {
    const verified = { count: 0 }
    const verify = (evidence: Evidence): boolean => {
      verified.count += 1
      return verifyEvidence(evidence)
    }
    super(authority.trustState, { verify })
    this.verified = verified
  }

  override offer(item: Bytes, nowMs: number): OfferResult {
    this.offers += 1
    return super.offer(item, nowMs)
  }
}

export type ActNode = Node<CountingPool>

/** A real pool that follows its authority. */
function follow(authority: Authority): CountingPool {
  const pool = new CountingPool(authority)
  const hadDigest = (digest: Bytes): boolean => authority.hadDigest(digest)
  pool.setContext({ trustState: authority.trustState, hadDigest })
  authority.onChange((trustState) => pool.setContext({ trustState }))
  return pool
}

/** Starts a loopback node. `shows` replaces the authority that its peers see. */
export async function actNode(
  t: TestContext,
  network: ActNetwork,
  options: NodeOptions & { readonly shows?: (authority: Authority) => GossipAuthority } = {}
): Promise<ActNode> {
  const { shows, ...rest } = options
  const deps = { network, makePool: follow, ...(shows === undefined ? {} : { shows }) }
  return await makeNodeWith(t, deps, rest)
}

/** Signs trust version 2. The default beacon is signer 5. */
export function secondTrust(
  { id }: ActNetwork,
  { beacons = [5], ...spec }: Omit<TrustSpec, 'roles'> & { readonly beacons?: readonly number[] }
): Bytes {
  const roles = { ...testRoles, build: { members: [8] }, beacon: { members: beacons } }
  return wire(signTrust(id, makeTrust({ ...spec, version: 2, roles }), [1, 2]))
}

interface EvidenceOptions {
  readonly seq?: number
  readonly tsS?: number
  readonly note?: string
}

/** A brake on the release of `network` by `pair`. */
export function brakeBy(network: ActNetwork, pair: KeyPair, options: EvidenceOptions = {}): Bytes {
  const { seq = 0, tsS = testNowMs / 1_000, note = '' } = options
  const brake = { reason: 'security', severity: 1, evidence: alloc(32), note } as const
  const draft = {
    subject: network.release.slice(0, 16),
    stage: 0,
    interval: 0,
    seq,
    ttlS: 0,
    body: { tag: 'brake', brake } as const
  }
  return signEvidence(network.id, pair, draft, tsS).wire
}

/** A build attestation by `pair`, by default for the signed tree digest. */
export function attestBy(network: ActNetwork, pair: KeyPair, treeDigest?: Bytes): Bytes {
  const built = treeDigest ?? makeArtifact().treeDigest
  const attest = { treeDigest: built, recipe: alloc(32), environment: alloc(32) }
  const draft = {
    subject: network.release.slice(0, 16),
    stage: 0,
    interval: 0,
    seq: 0,
    ttlS: 0,
    body: { tag: 'attest', attest } as const
  }
  return signEvidence(network.id, pair, draft, testNowMs / 1_000).wire
}

interface BeaconBody {
  readonly trustVersion: number
  readonly trustId: Bytes
  readonly digest: Bytes
}

/** A beacon from signer `n`. */
export function beaconBy(
  network: ActNetwork,
  n: number,
  beacon: BeaconBody,
  { seq = 1, tsS = testNowMs / 1_000 }: EvidenceOptions = {}
): Bytes {
  const draft = {
    subject: alloc(16),
    stage: 0,
    interval: 0,
    seq,
    ttlS: 86_400,
    body: { tag: 'beacon', beacon } as const
  }
  return signEvidence(network.id, person(n), draft, tsS).wire
}

/** The beacon body for an authority's current trust state. */
export function beaconBodyFor({ trustState }: Authority): BeaconBody {
  const { trust } = trustState
  return {
    trustVersion: trust!.body.version,
    trustId: trust!.id,
    digest: authorityDigest(trustState)
  }
}

export const liveBrakes = ({ pool }: ActNode, { release }: ActNetwork): number =>
  pool.brakes(toHex(release), testNowMs).live.length
