import { equal } from '../../core/base/bytes.ts'
import { ROLE, type Role } from '../../core/records/authority/roles.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { Checkpoint } from '../../core/trust/state/chain.ts'
import type { ParsedStatement, KnownTrust } from '../../core/trust/state/known-statement.ts'
import { formatJoin } from '../../core/trust/join-string.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import { authorityDigest } from '../../core/trust/queries/state-digest.ts'
import { signedDateMs } from '../../core/trust/queries/signed-date.ts'
import { dumpAttestations, dumpBrakes, dumpClaim, dumpFreshness } from './evidence.ts'
import type { DumpInput } from './input.ts'
import { dumpChannels, dumpControls, dumpFloors } from './releases.ts'
import type {
  FeedState,
  TrustValidity,
  TrustDump,
  TrustRef,
  DumpedTrust,
  WaitingStatement
} from './types.ts'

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
    revokes: trustState.revokes.map(({ id, body: { invite, slots } }) => {
      return { id: toZ32(id), invite: toZ32(invite), slots }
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
  const channels = new Set<string>()
  for (const { parsed } of trustState.held.values()) {
    if (parsed.tag === 'release') channels.add(parsed.known.body.channel)
  }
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
    const entry = { id: toZ32(parsed.known.id), type: statementType(parsed), code, reason }
    if (status.tag === 'kept') kept.push(entry)
    else pending.push({ ...entry, have: status.have, need: status.need })
  }
  return { pending, kept }
}

function statementType(statement: ParsedStatement): string {
  return statement.tag === 'other' ? `type ${statement.known.body.type}` : statement.tag
}

function dumpFeeds({ trustState, feeds }: DumpInput): readonly FeedState[] {
  return (trustState.trust?.body.feeds ?? []).map((key) => {
    const feed = feeds?.find((entry) => equal(entry.key, key))
    const name = toZ32(key)
    if (feed === undefined) return { key: name, state: 'unknown', length: 0, peers: 0 }
    const state = feed.isDead === true && feed.state === 'reading' ? 'dead' : feed.state
    return { key: name, state, length: feed.length, peers: feed.peers }
  })
}
