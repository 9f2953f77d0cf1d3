import { equal, toHex } from '../../core/base/bytes.ts'
import { ROLE, type Role } from '../../core/records/authority/roles.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { Checkpoint } from '../../core/trust/state/chain.ts'
import type { KnownTrust, KnownRelease } from '../../core/trust/state/known-statement.ts'
import { formatJoin } from '../../core/trust/join-string.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import { authorityDigest, liveIds } from '../../core/trust/queries/state-digest.ts'
import { signedDateMs } from '../../core/trust/queries/trust-dates.ts'
import { conflictingReleases } from '../../core/trust/state/release-order.ts'
import {
  isLifted,
  permission,
  refusals,
  resumeNumber,
  widenedTo
} from '../../core/trust/queries/release-permission.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import type {
  FeedState,
  TrustValidity,
  TrustDump,
  TrustRef,
  DumpedTrust,
  WaitingStatement,
  ControlState,
  ReleaseState,
  AttestationState,
  BrakeState,
  ClaimState,
  FreshnessState
} from './types.ts'
import type { FeedView } from '../../net/feed/signer-feeds/feed-set.ts'
import { storedReleases } from '../../core/trust/state/derive-state.ts'
import { entriesOf, isMerged } from '../../core/trust/merged-revokes.ts'

interface DumpInput {
  readonly source: TrustDump['source']
  readonly trustState: TrustState
  /** The highest release number this node has seen on a channel. */
  readonly height: (channel: string) => { readonly epoch: number; readonly seq: number } | null
  readonly pool: Pick<Pool, 'brakes' | 'attestations' | 'freshness' | 'claim'>
  /** Null if no daemon is running. */
  readonly feeds: readonly FeedView[] | null
  readonly nowMs: number
}

/** Converts a node's trust state to plain JSON. Performs no validation. */
export function createTrustDump(input: DumpInput): TrustDump {
  const { source, trustState } = input
  const { network, trust, trusts, fork, checkpoint, adopted } = trustState
  return {
    schema: 1,
    source,
    network: { id: toZ32(network), name: trust?.body.name ?? null },
    join: formatJoin(network, trust && { version: trust.body.version, id: trust.id }),
    checkpoint: checkpoint && checkpointRef(checkpoint),
    adopted: adopted && checkpointRef(adopted),
    trust: trust && dumpTrust(trust),
    chain: trusts.map((entry) => ({ ...trustRef(entry), ...validity(entry.body) })),
    fork: fork.map(trustRef),
    digest: toZ32(authorityDigest(trustState)),
    signedDateMs: signedDateMs(trustState),
    heights: dumpHeights(input),
    channels: dumpChannels(trustState),
    controls: dumpControls(trustState),
    floors: dumpFloors(trustState),
    eras: trustState.eras.map(({ id, body: { name, action, bit, seq, source: from, at } }) => {
      return { id: toZ32(id), name, action, bit, seq, source: from, at }
    }),
    revokes: trustState.revokes.map(({ id, body }) => {
      const merged = isMerged(body) ? { merged: entriesOf(body).length } : {}
      return { id: toZ32(id), invite: toZ32(body.invite), slots: body.slots, ...merged }
    }),
    ...dumpWaiting(trustState),
    feeds: dumpFeeds(input),
    freshness: dumpFreshness(input),
    claim: dumpClaim(input),
    brakes: dumpBrakes(input),
    attestations: dumpAttestations(input)
  }
}

function trustRef({ id, body }: KnownTrust): TrustRef {
  return { version: body.version, id: toZ32(id) }
}

function checkpointRef({ version, id }: Checkpoint): TrustRef {
  return { version, id: toZ32(id) }
}

function validity({ epoch, issuedMs, expiresMs }: Trust): TrustValidity {
  return { epoch, issuedMs, expiresMs }
}

function dumpTrust(known: KnownTrust): DumpedTrust {
  const { name, membership, access, protoLow, protoHigh, feeds, roles } = known.body
  return {
    ...trustRef(known),
    ...validity(known.body),
    name,
    membership,
    access,
    protoLow,
    protoHigh,
    feeds: feeds.map(toZ32),
    roles: roles.map(dumpRole)
  }
}

const roleNames = new Map(Object.entries(ROLE).map(([name, number]) => [number as number, name]))

function dumpRole({ role, threshold, members }: Role): DumpedTrust['roles'][number] {
  return {
    role: roleNames.get(role) ?? `role ${role}`,
    threshold,
    members: members.map(({ label, key, organisation, draw }) => ({
      label,
      key: toZ32(key),
      organisation,
      draw: draw && { root: toZ32(draw.root), first: draw.first }
    }))
  }
}

function dumpHeights({ trustState, height }: DumpInput): TrustDump['heights'] {
  const channels = new Set(storedReleases(trustState).map(({ body }) => body.channel))
  return [...channels].toSorted().flatMap((channel) => {
    const highest = height(channel)
    return highest === null ? [] : [{ channel, ...highest }]
  })
}

function dumpWaiting({ held }: TrustState): Pick<TrustDump, 'pending' | 'kept'> {
  const pending: (WaitingStatement & { readonly have: number; readonly need: number })[] = []
  const kept: WaitingStatement[] = []
  for (const { parsed, status } of held.values()) {
    if (status.tag !== 'pending' && status.tag !== 'kept') continue
    const { code, message: reason } = status
    const type = parsed.tag === 'other' ? `type ${parsed.known.body.type}` : parsed.tag
    const entry = { id: toZ32(parsed.known.id), type, code, reason }
    if (status.tag === 'kept') kept.push(entry)
    else pending.push({ ...entry, have: status.have, need: status.need })
  }
  return { pending, kept }
}

function dumpFeeds({ trustState, feeds }: DumpInput): readonly FeedState[] {
  return (trustState.trust?.body.feeds ?? []).map((key) => {
    const feed = feeds?.find((entry) => equal(entry.key, key))
    const name = toZ32(key)
    if (feed === undefined) return { key: name, state: 'unknown', length: 0, peers: 0 }
    const state = feed.isDead && feed.state === 'reading' ? 'dead' : feed.state
    return { key: name, state, length: feed.length, peers: feed.peers }
  })
}

/** Lists admitted releases by channel, newest first, with anything that blocks them. */
function dumpChannels(trustState: TrustState): TrustDump['channels'] {
  const byChannel = new Map<string, ReleaseState[]>()
  for (const known of trustState.releases) {
    const { channel } = known.body
    byChannel.getOrInsert(channel, []).push(dumpRelease(trustState, known))
  }
  return [...byChannel].map(([channel, releases]) => ({ channel, releases }))
}

function dumpRelease(trustState: TrustState, known: KnownRelease): ReleaseState {
  const { id, body } = known
  const { label, kind, epoch, seq, head, artifacts } = body
  const { paused, aborted, floor } = refusals(trustState, id)
  return {
    release: toZ32(id),
    label,
    kind,
    epoch,
    seq,
    ...permission(trustState, known),
    trustVersion: head.trustVersion,
    resume: resumeNumber(trustState, id),
    widenedTo: widenedTo(trustState, id),
    paused: paused.map(toZ32),
    aborted: aborted.map(toZ32),
    below: floor && toZ32(floor.release),
    equals: conflictingReleases(trustState, known).map((other) => toZ32(other.id)),
    artifacts: artifacts.map(({ component, platform, treeDigest, entries, bytes }) => {
      return { component, platform, treeDigest: toZ32(treeDigest), entries, bytes }
    })
  }
}

/** Lists all admitted controls, including lifted ones. */
function dumpControls(trustState: TrustState): readonly ControlState[] {
  const live = liveIds(trustState)
  return trustState.controls.map(({ id, body }) => {
    const { action, release, resume, stage, head, reason, lifts } = body
    return {
      id: toZ32(id),
      action,
      release: toZ32(release),
      resume,
      stage,
      trustVersion: head.trustVersion,
      issuedMs: head.issuedMs,
      reason,
      lifted: isLifted(trustState, id),
      live: live.some((other) => equal(other, id)),
      lifts: lifts.map(toZ32)
    }
  })
}

/** Lists the floors that exclude at least one known release. */
function dumpFloors(trustState: TrustState): TrustDump['floors'] {
  const floors = new Map<string, TrustDump['floors'][number]>()
  for (const { id } of storedReleases(trustState)) {
    const { floor } = refusals(trustState, id)
    if (floor === null) continue
    const { by, release } = floor
    floors.set(toHex(by), { by: toZ32(by), release: toZ32(release) })
  }
  return [...floors.values()]
}

function dumpFreshness({ pool, nowMs }: DumpInput): FreshnessState {
  const freshness = pool.freshness(nowMs)
  if (freshness.state === 'none') return { state: 'none', ageMs: null }
  return { state: freshness.state, ageMs: freshness.ageMs }
}

function dumpClaim({ pool, nowMs }: DumpInput): ClaimState | null {
  const claim = pool.claim(nowMs)
  if (claim === null) return null
  const { code, by, majority, trustVersion, trustId, digest } = claim
  return { code, by, majority, trustVersion, trustId: toZ32(trustId), digest: toZ32(digest) }
}

/** Brakes in force, by release. */
function dumpBrakes({ trustState, pool, nowMs }: DumpInput): readonly BrakeState[] {
  return trustState.releases.flatMap((release) => {
    const { live, acts } = pool.brakes(toHex(release.id), nowMs)
    return live.map(({ id, label, receivedMs, untilMs, reason, note }) => ({
      id: toZ32(id),
      release: toZ32(release.id),
      label,
      receivedMs,
      untilMs,
      reason,
      note,
      acts
    }))
  })
}

/** Lists artifacts that need or have attestations. `need` ignores this node's own policy. */
function dumpAttestations({ trustState, pool, nowMs }: DumpInput): readonly AttestationState[] {
  return trustState.releases.flatMap((release) =>
    release.body.artifacts.flatMap(({ platform, component }, index) => {
      const attestations = pool.attestations(toHex(release.id), index, nowMs)
      const { organisations, builders, conflicts } = attestations
      const need = Math.max(buildersNeeded(trustState), release.body.policy.approvals.attest)
      if (need === 0 && builders.length === 0 && conflicts.length === 0) return []
      return [
        {
          release: toZ32(release.id),
          platform,
          component,
          have: organisations.length,
          need,
          organisations,
          builders,
          conflicts: conflicts.map(({ id, label, organisation, treeDigest }) => ({
            id: toZ32(id),
            label,
            organisation,
            treeDigest: toZ32(treeDigest)
          }))
        }
      ]
    })
  )
}

function buildersNeeded({ trust }: TrustState): number {
  return trust?.body.roles.find(({ role }) => role === ROLE.build)?.threshold ?? 0
}
