import { equal } from '../../../base/bytes.ts'
import { ROLE, type Role } from '../../../records/authority/roles.ts'
import type { Trust } from '../../../records/authority/trust.ts'
import type { Believed } from '../../../trust/belief/believed.ts'
import type { Checkpoint } from '../../../trust/belief/chain.ts'
import type { AnyKnown, KnownTrust } from '../../../trust/belief/known.ts'
import { formatJoin } from '../../../trust/join.ts'
import { toName } from '../../../trust/names.ts'
import { authorityDigest } from '../../../trust/views/digest.ts'
import { signedDateMs } from '../../../trust/views/signed-date.ts'
import { attestationsIn, brakesIn, claimIn, freshnessIn } from './evidence.ts'
import type { DumpInput } from './input.ts'
import { channelsIn, controlsIn, floorsIn } from './releases.ts'
import type { FeedState, Span, TrustDump, TrustRef, TrustState, Waiting } from './types.ts'

/** Converts a node's trust state to plain JSON. Performs no validation. */
export function dumpOf(input: DumpInput): TrustDump {
  const { source, believed } = input
  const { network, trust, trusts, fork, checkpoint, adopted } = believed
  return {
    schema: 1,
    source,
    network: { id: toName(network), name: trust?.body.name ?? null },
    join: formatJoin(network, trust && { version: trust.body.version, id: trust.id }),
    checkpoint: checkpoint && checkpointRef(checkpoint),
    adopted: adopted && checkpointRef(adopted),
    trust: trust && dumpTrust(trust),
    chain: trusts.map((entry) => ({ ...trustRef(entry), ...validity(entry.body) })),
    fork: fork.map(trustRef),
    digest: toName(authorityDigest(believed)),
    signedDateMs: signedDateMs(believed),
    heights: dumpHeights(input),
    channels: channelsIn(believed),
    controls: controlsIn(believed),
    floors: floorsIn(believed),
    eras: believed.eras.map(({ id, body: { name, action, bit, seq, source: from, at } }) => {
      return { id: toName(id), name, action, bit, seq, source: from, at }
    }),
    revokes: believed.revokes.map(({ id, body: { invite, slots } }) => {
      return { id: toName(id), invite: toName(invite), slots }
    }),
    ...dumpWaiting(believed),
    feeds: dumpFeeds(input),
    freshness: freshnessIn(input),
    claim: claimIn(input),
    brakes: brakesIn(input),
    attestations: attestationsIn(input)
  }
}

function trustRef({ id, body }: KnownTrust): TrustRef {
  return { version: body.version, id: toName(id) }
}

function checkpointRef({ version, id }: Checkpoint): TrustRef {
  return { version, id: toName(id) }
}

function validity({ epoch, issuedMs, expiresMs }: Trust): Span {
  return { epoch, issuedMs, expiresMs }
}

function dumpTrust(known: KnownTrust): TrustState {
  const { name, membership, access, protoLow, protoHigh, feeds, roles } = known.body
  return {
    ...trustRef(known),
    ...validity(known.body),
    name,
    membership,
    access,
    protoLow,
    protoHigh,
    feeds: feeds.map(toName),
    roles: roles.map(dumpRole)
  }
}

const roleNames = new Map(Object.entries(ROLE).map(([name, number]) => [number as number, name]))

function dumpRole({ role, threshold, members }: Role): TrustState['roles'][number] {
  return {
    role: roleNames.get(role) ?? `role ${role}`,
    threshold,
    members: members.map(({ label, key, organisation, draw }) => ({
      label,
      key: toName(key),
      organisation,
      draw: draw && { root: toName(draw.root), first: draw.first }
    }))
  }
}

function dumpHeights({ believed, height }: DumpInput): TrustDump['heights'] {
  const channels = new Set<string>()
  for (const { any } of believed.held.values()) {
    if (any.tag === 'release') channels.add(any.known.body.channel)
  }
  return [...channels].toSorted().flatMap((channel) => {
    const highest = height(channel)
    return highest === null ? [] : [{ channel, ...highest }]
  })
}

function dumpWaiting({ held }: Believed): Pick<TrustDump, 'pending' | 'kept'> {
  const pending: (Waiting & { readonly have: number; readonly need: number })[] = []
  const kept: Waiting[] = []
  for (const { any, standing } of held.values()) {
    if (standing.tag !== 'pending' && standing.tag !== 'kept') continue
    const { code, message: reason } = standing
    const entry = { id: toName(any.known.id), type: typeOf(any), code, reason }
    if (standing.tag === 'kept') kept.push(entry)
    else pending.push({ ...entry, have: standing.have, need: standing.need })
  }
  return { pending, kept }
}

function typeOf(any: AnyKnown): string {
  return any.tag === 'other' ? `type ${any.known.body.type}` : any.tag
}

function dumpFeeds({ believed, feeds }: DumpInput): readonly FeedState[] {
  return (believed.trust?.body.feeds ?? []).map((key) => {
    const feed = feeds?.find((entry) => equal(entry.key, key))
    const name = toName(key)
    if (feed === undefined) return { key: name, state: 'unknown', length: 0, peers: 0 }
    const state = feed.isDead === true && feed.state === 'reading' ? 'dead' : feed.state
    return { key: name, state, length: feed.length, peers: feed.peers }
  })
}
