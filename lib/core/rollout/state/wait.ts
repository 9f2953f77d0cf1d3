/** What a rollout can wait for, as values that decisions and views read, and the sentence for each. */
import { unreachable } from '../../base/assert.ts'
import { formatDuration, formatTimeSpan } from '../../base/quantities.ts'
import { listNodes, type NamedNodes } from './members.ts'

/** Stops a rollout even within a stage. `text` quotes the check that has failed. */
export type Suspension =
  | { readonly kind: 'pause' | 'pool-full' | 'end-time' }
  | { readonly kind: 'start-time'; readonly leftMs: number }
  | { readonly kind: 'brake' | 'expired-trust' | 'condition'; readonly text: string }

/** How the signers can end a block that failures have caused in an open network. */
export interface WaysOut {
  /** What lets the rollout go on: the end of a pause, a `widen`, or a `resume` for another attempt. */
  readonly next: 'unpause' | 'widen' | 'retry' | null
  /** The short keys that a `resume` must exclude again. */
  readonly excluded: readonly string[]
  /** The short key to exclude if a report is false, or `KEY`. Null if only members report. */
  readonly suspect: string | null
}

/** Results that speak against the release. */
type BadResults =
  | { readonly kind: 'worse-than-baseline' | 'above-ceiling' }
  | { readonly kind: 'failed'; readonly nodes: NamedNodes; readonly rejected: NamedNodes }
  | { readonly kind: 'failed-after-widen' | 'retry' | 'lost'; readonly nodes: NamedNodes }
  | { readonly kind: 'solo-canaries-lost'; readonly count: number }
  | {
      readonly kind: 'bad-results'
      readonly failed: number
      readonly worse: number
      readonly of: number
    }
  | {
      readonly kind: 'over-limit'
      readonly what: string
      readonly bad: number
      readonly of: number
      readonly limit: { readonly count: number | null; readonly sharePpm: number | null }
    }
  /** These canaries keep the release, but do not pass it. Only their status says what they have found. */
  | {
      readonly kind: 'finding'
      readonly nodes: NamedNodes
      readonly finding: string | null
      readonly hasStatus: boolean
    }

/** Results that are still missing. */
type MissingResults =
  | { readonly kind: 'success' | 'established-pass' | 'healthy-pass' | 'broken-member' }
  /** No member has passed a hotfix, and none is trying it. */
  | { readonly kind: 'tester' }
  | { readonly kind: 'safe-step' | 'required-shadow' | 'required-measurements' }
  /** `unpassed`: as many members as the stage allows have started the release, and none has passed. */
  | { readonly kind: 'unpassed' | 'silent' | 'overdue'; readonly nodes: NamedNodes }
  | { readonly kind: 'not-installed' | 'cannot-run'; readonly nodes: NamedNodes }
  | { readonly kind: 'reporters'; readonly canaries: Quota; readonly baseline: Quota }
  | ({ readonly kind: 'last-reports' } & Quota)
  | ({ readonly kind: 'passes'; readonly stage: number } & Quota)
  | { readonly kind: 'more-results'; readonly bad: number }
  | { readonly kind: 'unfilled'; readonly stage: number }
  | { readonly kind: 'shrunk-fleet'; readonly before: number; readonly now: number }

type Quota = { readonly have: number; readonly need: number }

/** The plan's next step, which is up to these nodes. */
export interface AwaitedNodes {
  readonly kind: 'nodes'
  readonly action: 'connect' | 'upgrade' | 'report' | 'retry' | 'recover'
  readonly nodes: NamedNodes
}

export type Wait =
  | Suspension
  | BadResults
  | MissingResults
  | AwaitedNodes
  | { readonly kind: 'widen'; readonly stage: number }
  /** The first node has passed, and the plan observes it for `forMs` more. */
  | { readonly kind: 'first-stage'; readonly forMs: number; readonly leftMs: number }
  /** Failures block the rollout of an open network. `isRetried`: a second attempt may still end that. */
  | ({ readonly kind: 'signers'; readonly isRetried: boolean } & WaysOut)
  /** The node has only a mirror. It installs the release after `leftMs`, or else after a verdict. */
  | { readonly kind: 'mirror'; readonly leftMs: number | null }

export function waitOfKind<Kind extends Wait['kind']>(
  waits: readonly Wait[],
  ...kinds: readonly Kind[]
): (Wait & { readonly kind: Kind }) | undefined {
  return waits.find((wait): wait is Wait & { kind: Kind } => kinds.includes(wait.kind as Kind))
}

const actions = {
  connect: 'connect',
  upgrade: 'upgrade',
  report: 'report',
  retry: 'retry',
  recover: 'become able to run it'
}

/** It quotes nodes, so escape it for a terminal. `list` names them. */
// oxlint-disable-next-line max-lines-per-function -- It has one case for each kind.
export function describeWait(wait: Wait, list = listNodes): string {
  switch (wait.kind) {
    case 'pause':
      return 'paused by the signers'
    case 'pool-full':
      return 'this node has no room for more reports'
    case 'start-time':
      return `it starts in ${formatTimeSpan(wait.leftMs)}`
    case 'end-time':
      return 'the rollout is past its end time'
    case 'brake':
    case 'expired-trust':
    case 'condition':
      return wait.text
    case 'worse-than-baseline':
      return 'canaries fail or miss their reports more often than baseline nodes'
    case 'above-ceiling':
      return 'the failure rate of canaries is above the hard ceiling'
    case 'failed':
      return `it ${[
        ...(wait.nodes.count > 0 ? [`failed on ${list(wait.nodes)}`] : []),
        ...(wait.rejected.count > 0 ? [`was rejected on ${list(wait.rejected)}`] : [])
      ].join(', and ')}`
    case 'failed-after-widen':
      return `since the widen, it failed on ${list(wait.nodes)}`
    case 'retry':
      return `a failed node has yet to pass its retry: ${list(wait.nodes)}`
    case 'lost':
      return `${wait.nodes.count} nodes vanished after they switched: ${list(wait.nodes)}`
    case 'solo-canaries-lost':
      return `${wait.count} solo canaries upgraded, and none reported success`
    case 'bad-results':
      return `it ${[
        ...(wait.failed > 0 ? [`failed on ${wait.failed}`] : []),
        ...(wait.worse > 0 ? [`has crashes or worse metrics on ${wait.worse}`] : [])
      ].join(' and ')} of the ${wait.of} that tried it`
    case 'over-limit': {
      const { count, sharePpm } = wait.limit
      const limit = sharePpm === null ? `${count}` : `${sharePpm / 10_000} %`
      return `${wait.bad} of ${wait.of} canaries ${wait.what}, more than ${limit}`
    }
    case 'finding': {
      const unknown = wait.hasStatus
        ? 'a check has yet to pass, or an outage to be ruled out,'
        : 'resource use, a check or a possible outage is in question'
      return `${wait.finding ?? unknown} on ${list(wait.nodes)}`
    }
    case 'success':
      return 'no node has reported success'
    case 'established-pass':
      return 'only new nodes have reported success'
    case 'healthy-pass':
      return 'only installations that a stopped release had left broken have passed'
    case 'tester':
      return 'waiting for a tester: nodes without an invite install it once a member has passed it'
    case 'broken-member':
      return 'waiting for the result of a member that a stopped release has left broken'
    case 'safe-step':
      return 'too few reports to be sure of the next step'
    case 'required-shadow':
      return 'no node has passed the required test without traffic'
    case 'required-measurements':
      return 'required measurements are overdue'
    case 'unpassed':
      return `no further node starts it until it has passed on one of ${list(wait.nodes)}`
    case 'silent':
      return `${wait.nodes.count} nodes switched and did not report in time: ${list(wait.nodes)}`
    case 'overdue':
      return `no result from ${list(wait.nodes)}`
    case 'not-installed':
      return `not installed in time on ${list(wait.nodes)}`
    case 'cannot-run':
      return `it cannot run on ${list(wait.nodes)}`
    case 'reporters': {
      const { canaries, baseline } = wait
      return `${canaries.have} of ${canaries.need} canaries and ${baseline.have} of ${baseline.need} baseline nodes report`
    }
    case 'last-reports':
      return `${wait.have} of ${wait.need} canaries have given their last result`
    case 'passes':
      return `${wait.have} of the ${wait.need} installations that step ${wait.stage} needs have passed`
    case 'more-results':
      return `waiting for more results, because ${wait.bad} of the first ones are bad`
    case 'unfilled':
      return `too few nodes have installed it in step ${wait.stage}`
    case 'shrunk-fleet':
      return `the fleet has shrunk from ${wait.before} to ${wait.now} nodes`
    case 'nodes':
      return `waiting for ${list(wait.nodes)} to ${actions[wait.action]}`
    case 'widen':
      return `stage ${wait.stage} needs a widen by the signers`
    case 'first-stage':
      return `the first node is observed for ${formatDuration(wait.forMs)} before any other starts`
    case 'signers':
      return 'the signers decide whether it goes on'
    case 'mirror': {
      if (wait.leftMs === null)
        return 'without peers, waiting for the mirror to say that the fleet has completed it'
      const left = formatTimeSpan(wait.leftMs)
      return `no node reports on it, so this one installs it at a random time, in ${left}`
    }
    default:
      return unreachable(wait)
  }
}

export function describeWaits(waits: readonly Wait[]): readonly string[] {
  return waits.map((wait) => describeWait(wait))
}
