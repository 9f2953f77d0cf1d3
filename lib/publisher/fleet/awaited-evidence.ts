/**
 * Words what a rollout's canaries still need for a result, such as more requests or time, from the `pace` in
 * their status. Also collects their facts for estimating the end of the current step: a stage, or one node's
 * turn.
 */
import { formatDuration } from '../../core/base/quantities.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import type { AwaitedEvidence, AwaitedKind, RisePace } from '../../core/records/node-pace.ts'
import { describeRisePace } from '../estimate/fleet-pace.ts'
import { lacksApp } from './rollout-state.ts'
import type { NodeRow } from './types.ts'

const namedMax = 3

const count = (value: number): string => value.toLocaleString('en-US')

function roundedUp(ms: number): string {
  const unitMs = ms > 2 * MINUTE ? MINUTE : 10 * SECOND
  return formatDuration(Math.max(1, Math.ceil(ms / unitMs)) * unitMs)
}

const observed = ({ leftMs }: AwaitedEvidence): string =>
  `observed for another ${roundedUp(leftMs ?? 0)}`

const texts: Readonly<Record<AwaitedKind, (awaits: AwaitedEvidence) => string>> = {
  shadow: () => 'shadow run',
  verify: () => 'running verify.run',
  peers: () => 'being tested by its peers',
  metrics: () => 'waiting for its metrics to reach their usual values, or to rise',
  requests: ({ requests, needed }) => `${count(requests)} of ${count(needed)} requests`,
  time: (awaits) => `no regression so far, ${observed(awaits)}`,
  'warm-up': () => 'worse than the old version so far, but it may still be warming up',
  idle: () => 'too little measured traffic to compare, watched for crashes',
  workers: () => 'checking its output for errors, and that any workers take jobs',
  doubt: () => 'may be worse than the old version, measured for longer'
}

/** Empty for a kind that this version does not know. */
function describe(awaits: AwaitedEvidence): string {
  return Object.hasOwn(texts, awaits.kind) ? texts[awaits.kind as AwaitedKind](awaits) : ''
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
  const parts = awaited.map(({ node }) => `${node.name}: ${describeAwaited(node)}`)
  const more = parts.length > namedMax ? [`${parts.length - namedMax} more`] : []
  return {
    text: parts.length === 0 ? null : [...parts.slice(0, namedMax), ...more].join('; '),
    leftMs: times.length > 0 && times.length === pending.size ? Math.max(...times) : null
  }
}

/** What the nodes of a rollout's current step say about its end. */
export interface StepFacts {
  /** As `leftMs` of `findAwaited`. */
  readonly resultsInMs: number | null
  /** For how long the step's nodes have served the release, if they say so. */
  readonly runningMs: number | null
  /** Whether no node has begun without a result, and whether one that has begun is yet to serve the release. */
  readonly isIdle: boolean
  readonly hasUnstarted: boolean
  /** Whether a node finds that the release looks worse, or has no working app. */
  readonly isInDoubt: boolean
  /** Whether a node cannot time what it awaits. */
  readonly isUntimed: boolean
  /** The lowest share of its needed requests that a node has counted; null if none waits for requests. */
  readonly requestShare?: number | null
  /** The nodes that wait for a reading to rise, each with the age of its version. */
  readonly rises: readonly { readonly rises: RisePace; readonly ageMs: number }[]
}

interface StepNodes {
  readonly pending: ReadonlySet<string>
  /** The keys of the open stage's canaries; null in a small plan, whose step is that of the latest node. */
  readonly stage: ReadonlySet<string> | null
}

export function findStepFacts(
  nodes: readonly NodeRow[],
  release: string,
  { pending, stage }: StepNodes
): StepFacts {
  const running = nodes.filter((node) => node.release === release)
  const measured = running.filter(({ key }) => pending.has(key))
  const kinds = measured.flatMap(({ pace }) => pace?.awaits ?? [])
  const shares = kinds.flatMap(({ kind, requests, needed }) =>
    kind === 'requests' ? requests / Math.max(1, needed) : []
  )
  const ages = running
    .filter(({ key }) => stage?.has(key) ?? true)
    .flatMap((node) => runningMs(node) ?? [])
  return {
    resultsInMs: findAwaited(nodes, release, pending).leftMs,
    runningMs: ages.length === 0 ? null : stage === null ? Math.min(...ages) : Math.max(...ages),
    isIdle: pending.size === 0,
    hasUnstarted: measured.length < pending.size || (stage !== null && ages.length === 0),
    isInDoubt:
      kinds.some(({ kind }) => kind === 'doubt') ||
      nodes.some((node) => pending.has(node.key) && lacksApp(node)),
    isUntimed: kinds.some(({ kind, leftMs }) => leftMs === null && kind !== 'idle'),
    requestShare: shares.length === 0 ? null : Math.min(...shares),
    rises: measured.flatMap((node) => {
      const rises = awaitedRises(node)
      return rises === null ? [] : { rises, ageMs: runningMs(node) ?? 0 }
    })
  }
}

function runningMs({ pace, ageMs }: NodeRow): number | null {
  const ms = pace?.timing?.runningMs ?? null
  return ms === null ? null : ms + ageMs
}

function awaitedRises({ pace }: NodeRow): RisePace | null {
  const rises = pace?.timing?.rises
  return rises && rises.awaited > 0 ? rises : null
}

/** The analysis knows only its present attempt, and only some kinds of faults. Null if there are none. */
function describeTimeWithFaults({ faults = {} }: NodeRow, awaits: AwaitedEvidence): string | null {
  const { app, errors, processes, regression, unexplained, diagnosis } = faults
  if ([app, processes, errors && !diagnosis?.worksAgain].some(Boolean)) return observed(awaits)
  const hasFailedBefore = [errors, regression, unexplained, diagnosis].some(Boolean)
  return hasFailedBefore ? `this attempt works so far, ${observed(awaits)}` : null
}

/** What the node's analysis waits for; empty if it does not say. */
export function describeAwaited(node: NodeRow): string {
  const awaits = node.pace?.awaits
  if (!awaits) return ''
  if (awaits.kind === 'time') return describeTimeWithFaults(node, awaits) ?? describe(awaits)
  const rises = awaits.kind === 'metrics' ? awaitedRises(node) : null
  if (rises === null) return describe(awaits)
  const pace = rises.gaps > 0 && rises.gapMs >= MINUTE ? describeRisePace(rises) : null
  const wait = `waiting for metric ${rises.name} to rise ${rises.awaited > 1 ? 'twice' : 'again'}`
  const minutes = Math.floor((runningMs(node) ?? 0) / MINUTE)
  const waited = minutes < 2 ? '' : ` (${formatDuration(minutes * MINUTE)} so far)`
  return `${wait}${pace === null ? '' : `, as it does ${pace}`}${waited}`
}
