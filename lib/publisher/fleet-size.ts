import { fromText, toText } from '../core/base/bytes.ts'
import { HOUR } from '../core/base/units.ts'
import type { PublisherContext } from './context.ts'
import type { TrustState } from '../core/trust/state/trust-state.ts'
import { pluralize } from '../core/base/format-text.ts'
import { formatDuration } from '../core/base/quantities.ts'

/** An older census produces a warning. */
const FRESH_MS = 3 * HOUR

/** The fleet size to plan for; 0 if there is no fleet yet. */
export interface FleetSize {
  readonly nodes: number
  /** A warning if the size is not from a recent census. */
  readonly warning: string | null
  /** The age of a recent census. */
  readonly ageMs?: number
}

/**
 * Returns the last census, or else the size in the newest release's plan. Underestimating is
 * unsafe: a one-node plan has no canaries.
 */
export async function estimateFleetSize(
  { disk, clock, paths }: PublisherContext,
  { releases }: TrustState
): Promise<FleetSize> {
  const bytes = await disk.read(`${paths.home}/census`)
  const match = /^(\d+) (\d+)\n$/.exec(bytes === null ? '' : toText(bytes))
  const ageMs = clock.wallMs() - Number(match?.[2] ?? 0)
  const remedy = 'pass --nodes, or count them: ota-publish watch --once'
  if (match !== null) {
    const nodes = Number(match[1])
    if (ageMs <= FRESH_MS) return { nodes, warning: null, ageMs }
    const seen = `${pluralize(nodes, 'node')}, counted ${formatDuration(ageMs)} ago`
    return { nodes, warning: `the plan is for ${seen}; if the fleet has changed, ${remedy}` }
  }
  const [newest] = releases.toSorted((a, b) => b.body.head.issuedMs - a.body.head.issuedMs)
  if (newest === undefined) return { nodes: 0, warning: null }
  const { nodes } = newest.body.policy.plan
  const size = `${pluralize(nodes, 'node')}, like the last one`
  return {
    nodes,
    warning: `the fleet has not been counted, and the plan is for ${size}: ${remedy}`
  }
}

/** Saves the count for `propose`, which runs offline. */
export async function writeCensus(
  { disk, clock, paths }: PublisherContext,
  nodes: number
): Promise<void> {
  await disk.writeDurable(`${paths.home}/census`, fromText(`${nodes} ${clock.wallMs()}\n`))
}
