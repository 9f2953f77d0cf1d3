/** The problems that no node can report: a server that has vanished, and a monitor that hears none. */
import { DAY, HOUR, MINUTE, SECOND } from '../base/units.ts'
import { graceMs } from './facts.ts'
import { roughly } from './fault-text.ts'
import { remedy } from './remedy.ts'
import type { Problem } from './types.ts'

/** A lost server leaves the list after this time. It has probably been replaced by then. */
const listedForMs = DAY
/** A node that sends no status is still counted in the census, about once an hour. */
const censusAgeMaxMs = HOUR + 10 * MINUTE
const namesMax = 3

/** A node, whether it answers or not. The fields are those of a row of `ota-publish nodes`. */
export interface KnownNode {
  readonly key: string
  readonly name: string
  readonly kind: 'daemon' | 'library' | null
  readonly channel: string | null
  readonly state: string
  readonly ageMs: number
  readonly revoked?: true
  readonly departure?: 'stopped' | 'lost'
}

/** The nodes of one channel. Users are affected for certain only if none of its servers answers. */
export function lostServers(nodes: readonly KnownNode[], canRevoke = true): readonly Problem[] {
  const isServed = nodes.some((node) => node.kind === 'daemon' && isAnswering(node))
  return nodes.filter(isLost).map(({ key, name, channel, ageMs }) => ({
    kind: 'lost',
    severity: isServed ? 'warning' : 'critical',
    channel,
    node: { key, name },
    release: null,
    text: `does not answer, and was not shut down; last heard ${roughly(ageMs)} ago`,
    figure: { value: Math.round(ageMs / SECOND), unit: 'seconds' },
    remedies: [
      remedy('to check it, on the server', { kind: 'node-doctor' }),
      ...(canRevoke
        ? [remedy('if it is gone for good', { kind: 'revoke', node: key.slice(0, 8) })]
        : [])
    ]
  }))
}

export interface MonitorFacts {
  readonly nodes: readonly KnownNode[]
  readonly peers: number
  readonly runsForMs: number
}

/** Without a peer, a monitor cannot tell lost servers from a fault of its own network. */
export function unheardFleet({ nodes, peers, runsForMs }: MonitorFacts): readonly Problem[] {
  const servers = nodes.filter(({ kind, revoked }) => kind !== 'library' && revoked !== true)
  const expected = servers.filter(({ departure }) => departure !== 'stopped')
  const isHeard = ({ kind, ageMs }: KnownNode): boolean =>
    kind === null ? peers > 0 && ageMs < censusAgeMaxMs : ageMs < graceMs
  if (runsForMs < graceMs || servers.some(isHeard) || servers.some(isLost)) return []
  // A server whose notice of a stop is a day old no longer explains the silence.
  const missed = expected.filter(({ ageMs }) => ageMs < listedForMs)
  const isExplained = nodes.some(
    ({ kind, departure, ageMs }) =>
      kind === 'library' || (departure === 'stopped' && ageMs < listedForMs)
  )
  if (missed.length === 0 && isExplained) return []
  const silentMs = Math.min(runsForMs, ...servers.map(({ ageMs }) => ageMs))
  const names = missed.slice(0, namesMax).map(({ name }) => name)
  const more = missed.length > namesMax ? ` and ${missed.length - namesMax} more` : ''
  const missing = missed.length === 0 ? '' : ` (missing: ${names.join(', ')}${more})`
  const cause = 'either all are down, or this monitor cannot reach them'
  return [
    {
      kind: 'unheard',
      severity: 'critical',
      channel: null,
      node: null,
      release: null,
      text: `no node has answered for ${roughly(silentMs)}${missing}: ${cause}`,
      figure: { value: Math.round(silentMs / SECOND), unit: 'seconds' },
      remedies: [remedy('to ask them, from another machine', { kind: 'nodes' })]
    }
  ]
}

function isLost({ state, departure, ageMs }: KnownNode): boolean {
  return state === 'offline' && departure === 'lost' && ageMs >= graceMs && ageMs < listedForMs
}

function isAnswering({ state }: KnownNode): boolean {
  return state !== 'offline' && state !== 'unknown'
}
