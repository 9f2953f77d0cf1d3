import { fromText, toText } from '../../../base/bytes.ts'
import { HOUR } from '../../../base/units.ts'
import type { Desk } from '../../../publish/desk.ts'
import type { Believed } from '../../../trust/belief/believed.ts'
import { amount } from '../../frame/text.ts'
import { formatDuration } from '../../frame/units.ts'

/** A census older than this says nothing about the fleet of today. */
const FRESH_MS = 3 * HOUR

/** How large the fleet is that a plan is made for; 0: there is none yet. */
export interface FleetSize {
  readonly nodes: number
  /** Why that is a guess, for people; null: it was counted lately. */
  readonly doubt: string | null
}

/**
 * The fleet as the last command that was online counted it, else as the newest release was planned
 * for. A plan for too few is no safer: one node is told to watch itself.
 */
export async function fleetSeen(
  { disk, clock, places }: Desk,
  { releases }: Believed
): Promise<FleetSize> {
  const bytes = await disk.read(`${places.home}/census`)
  const match = /^(\d+) (\d+)\n$/.exec(bytes === null ? '' : toText(bytes))
  const ageMs = clock.wallMs() - Number(match?.[2] ?? 0)
  const how = 'say --nodes, or count them: ota-publish watch --once'
  if (match !== null) {
    const nodes = Number(match[1])
    if (ageMs <= FRESH_MS) return { nodes, doubt: null }
    const seen = `${amount(nodes, 'node')}, counted ${formatDuration(ageMs)} ago`
    return { nodes, doubt: `the plan is for ${seen}; if there are others now, ${how}` }
  }
  const [newest] = releases.toSorted((a, b) => b.body.head.issuedMs - a.body.head.issuedMs)
  if (newest === undefined) return { nodes: 0, doubt: null }
  const { nodes } = newest.body.policy.plan
  const what = `${amount(nodes, 'node')}, as the last one`
  return { nodes, doubt: `nobody has counted the fleet, and the plan is for ${what}: ${how}` }
}

/** Keeps what was just seen, for `propose`, which works offline. */
export async function writeCensus({ disk, clock, places }: Desk, nodes: number): Promise<void> {
  await disk.writeDurable(`${places.home}/census`, fromText(`${nodes} ${clock.wallMs()}\n`))
}
