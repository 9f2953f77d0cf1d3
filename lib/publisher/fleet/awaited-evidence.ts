/** Says which evidence a rollout is waiting for, from what its nodes report about their pace. */
import { formatDuration } from '../../core/base/quantities.ts'
import { HOUR, MINUTE, SECOND } from '../../core/base/units.ts'
import type { AwaitedEvidence, AwaitedKind } from '../../core/records/node-pace.ts'
import type { NodeRow } from './types.ts'

const namedMax = 3

const count = (value: number): string => value.toLocaleString('en-US')

function roundedUp(ms: number): string {
  const unitMs = ms > 2 * MINUTE ? MINUTE : 10 * SECOND
  return formatDuration(Math.max(1, Math.ceil(ms / unitMs)) * unitMs)
}

const texts: Readonly<Record<AwaitedKind, (awaits: AwaitedEvidence) => string>> = {
  shadow: () => 'shadow run',
  verify: () => 'running verify.run',
  peers: () => 'being tested by its peers',
  metrics: () => 'waiting for its metrics to reach their usual values, or to rise',
  requests: ({ requests, needed }) => `${count(requests)} of ${count(needed)} requests`,
  time: ({ leftMs }) => `no regression so far, observed for another ${roundedUp(leftMs ?? 0)}`,
  idle: () => 'too little measured traffic to compare, watched for crashes',
  workers: () => 'checking for failed jobs and idle workers',
  doubt: () => 'may be worse than the old version, measured for longer'
}

/** Empty for a kind that this version does not know. */
function describe(awaits: AwaitedEvidence): string {
  return Object.hasOwn(texts, awaits.kind) ? texts[awaits.kind as AwaitedKind](awaits) : ''
}

/** Each node's successful requests a second. Null unless all that are online have reported theirs. */
export function requestRates(nodes: readonly NodeRow[]): readonly number[] | null {
  const online = nodes.filter(({ state }) => state !== 'offline')
  const rates = online.flatMap(({ pace }) => (pace ? (pace.requestsPerHour * SECOND) / HOUR : []))
  return rates.length > 0 && rates.length === online.length ? rates : null
}

export interface Awaited {
  /** For example `web-2: 640 of 1,000 requests`. It quotes names, so escape it for a terminal. */
  readonly text: string | null
  /** When the last of the nodes expects its result; null unless all of them can tell. */
  readonly leftMs: number | null
}

/** `pending` has the keys of the nodes that have begun the release, and have no result yet. */
export function findAwaited(
  nodes: readonly NodeRow[],
  release: string,
  pending: ReadonlySet<string>
): Awaited {
  const isAwaited = (node: NodeRow, { kind }: AwaitedEvidence): boolean =>
    kind === 'shadow'
      ? node.target === release && (pending.size === 0 || pending.has(node.key))
      : node.release === release && pending.has(node.key)
  const awaited = nodes.flatMap((node) => {
    const awaits = node.pace?.awaits
    return awaits && isAwaited(node, awaits) && describe(awaits) !== '' ? { node, awaits } : []
  })
  const times = awaited.flatMap(({ node, awaits: { leftMs } }) =>
    leftMs === null ? [] : Math.max(SECOND, leftMs - node.ageMs)
  )
  const parts = awaited.map(({ node, awaits }) => `${node.name}: ${describe(awaits)}`)
  const more = parts.length > namedMax ? [`${parts.length - namedMax} more`] : []
  return {
    text: parts.length === 0 ? null : [...parts.slice(0, namedMax), ...more].join('; '),
    leftMs: times.length > 0 && times.length === pending.size ? Math.max(...times) : null
  }
}
