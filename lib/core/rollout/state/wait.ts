/** What a rollout waits for. Decisions and views read these facts, and `wait-text.ts` words them. */
import type { NamedNodes } from './node-names.ts'

/** Stops a rollout even within a stage. `text` quotes the check that has failed. */
export type Suspension =
  | { readonly kind: 'pause' | 'pool-full' | 'end-time' }
  | { readonly kind: 'start-time'; readonly leftMs: number }
  | { readonly kind: 'brake' | 'expired-trust' | 'condition'; readonly text: string }

/** How the signers can end a hold that failures have caused in an open network. */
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
  /** Failures hold the rollout of an open network. `isRetried`: a second attempt may still end that. */
  | ({ readonly kind: 'signers'; readonly isRetried: boolean } & WaysOut)
  /** The node has only a mirror. It installs the release after `leftMs`, or else after a verdict. */
  | { readonly kind: 'mirror'; readonly leftMs: number | null }

export function waitOfKind<Kind extends Wait['kind']>(
  waits: readonly Wait[],
  ...kinds: readonly Kind[]
): (Wait & { readonly kind: Kind }) | undefined {
  return waits.find((wait): wait is Wait & { kind: Kind } => kinds.includes(wait.kind as Kind))
}
