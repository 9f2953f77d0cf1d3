/** Formats node lists, and the line that says how current a view is. */
import { escapeText, formatTable, pluralize } from '../../../core/base/format-text.ts'
import { formatAge } from '../../../core/base/quantities.ts'
import { countServers, isOtherChannel, serviceName } from '../../../core/problems/wording.ts'
import { formatTime } from '../../../host/system/date-time.ts'
import { noPeerText } from '../../../net/gossip/discovery/no-peers.ts'
import {
  inviteNote,
  shownDetail,
  shownNodeState
} from '../../../publisher/dashboard/page/wording.ts'
import type { Coverage, NodeList, NodeRow, RolloutSummary } from '../../../publisher/fleet/types.ts'
import { OtaError } from '../../../core/base/errors.ts'

export function coverageLine({ atMs, peers, ageMs, isRefused }: Coverage): string {
  const source = peers === 0 ? noPeerText(isRefused) : pluralize(peers, 'peer')
  const age = ageMs === null ? 'no node report' : `newest node report ${formatAge(ageMs)}`
  return `as of ${formatTime(atMs)}: ${source}, ${age}`
}

/** Throws `NO_PEERS` if there was nobody to ask about `subject`. */
export function requirePeers(
  { peers, isRefused }: Coverage,
  subject: 'nodes' | 'fleet',
  why: string | null = null
): void {
  if (peers > 0) return
  throw new OtaError(
    'NO_PEERS',
    `the state of the ${subject} is unknown: ${noPeerText(isRefused)}`,
    {
      hint: why ?? 'check --peers and --bootstrap, or wait longer with --timeout'
    }
  )
}

export function nodeTable(nodes: readonly NodeRow[], isLong: boolean): readonly string[] {
  if (nodes.length === 0) return []
  const hasChannels = nodes.some(({ channel }) => isOtherChannel(channel))
  const header = ['NAME', 'KEY', 'CHANNEL', 'LABELS', 'VERSION', 'STATE', 'LAST SEEN', 'REASON']
  const note = inviteNote(nodes)
  const rows = nodes.map((node) => [
    node.member || node.revoked ? node.name : `${node.name} (no invite)`,
    isLong ? node.key : node.key.slice(0, 8),
    node.channel ?? '-',
    Object.entries(node.labels)
      .map(([name, value]) => `${name}=${value}`)
      .join(',') || '-',
    node.version ?? '-',
    shownNodeState(node),
    formatAge(node.ageMs),
    shownDetail(node, note !== null)
  ])
  const cells = [header, ...rows].map((row) =>
    row.filter((_, index) => hasChannels || header[index] !== 'CHANNEL').map(escapeText)
  )
  return formatTable(cells)
    .map((line) => line.trimEnd())
    .concat(note ?? [])
}

/** The name of each node by its key, with its channel where that says which app is meant. */
export function serviceNames(nodes: readonly NodeRow[]): ReadonlyMap<string, string> {
  const hasChannels = new Set(nodes.map(({ channel }) => channel)).size > 1
  return new Map(
    nodes.map(({ key, name, channel }) => [
      key,
      escapeText(serviceName(name, channel, hasChannels))
    ])
  )
}

/** Revoked nodes have left the fleet, so they are counted apart. */
export function countLine(list: NodeList, shown: readonly NodeRow[]): string {
  const revoked = shown.length - withoutRevoked(shown).length
  const line = countStates({ ...list, nodes: withoutRevoked(list.nodes) }, withoutRevoked(shown))
  return revoked === 0 ? line : `${line}; not counted: ${revoked} revoked`
}

function withoutRevoked(nodes: readonly NodeRow[]): readonly NodeRow[] {
  return nodes.filter(({ revoked }) => revoked !== true)
}

function countStates({ nodes, sample, total }: NodeList, shown: readonly NodeRow[]): string {
  const servers = countServers(nodes)
  const all = sample
    ? `a random sample of ${nodes.length} of about ${total} nodes`
    : servers < nodes.length
      ? `${nodes.length} nodes on ${pluralize(servers, 'server')}`
      : pluralize(nodes.length, 'node')
  const counts = [...new Set(shown.map(shownNodeState))].map(
    (state) =>
      `${shown.filter((node) => shownNodeState(node) === state).length} ${escapeText(state)}`
  )
  const subject = shown.length === nodes.length ? all : `${shown.length} of ${all}`
  return counts.length === 0 ? subject : `${subject}: ${counts.join(', ')}`
}

/** At most two lines, however many followers there are. */
export function followerLines({ followers }: Pick<RolloutSummary, 'followers'>): readonly string[] {
  return [followers?.text, followers?.hint].flatMap((text) => (text ? escapeText(text) : []))
}
