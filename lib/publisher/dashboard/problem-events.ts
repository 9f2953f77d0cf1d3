import { pluralize } from '../../core/base/format-text.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import { problemId, type Problem } from '../../core/problems/problem.ts'
import { countServing } from '../fleet/node-rows.ts'
import { countedNodes, sampleScale } from '../fleet/rollout-state.ts'
import type { FleetSnapshot } from '../fleet/types.ts'
import { listed, type FleetEvent } from './events.ts'
import { distinctProblems } from './page/wording.ts'

/** Long enough for a node that has just started to receive the releases. */
const confirmMs = 10 * SECOND
/** Problems that spread through a fleet are announced together. */
const intervalMs = MINUTE
/** A problem that returns within this time is still the same. */
const resolveMs = MINUTE

interface SeenProblem {
  readonly node: string | undefined
  readonly firstMs: number
  lastMs: number
  isAnnounced: boolean
}

/** Decides when the list of problems is news: once for each new problem, and when all have ended. */
export class ProblemEvents {
  readonly #seen = new Map<string, SeenProblem>()
  /** The nodes that were named since the list was last empty. */
  readonly #named = new Set<string | undefined>()
  #announcedMs = -Infinity

  /** Call it about once a second. `isSent` says that another event has just carried the list. */
  next(fleet: FleetSnapshot, nowMs: number, isSent = false): FleetEvent | null {
    // Without a peer, a problem that is no longer listed need not have ended.
    if (fleet.peers === 0 && !isUnheard(fleet)) return null
    const current = fleet.problems.map((problem) => this.#see(problem, nowMs))
    for (const [id, { lastMs }] of this.#seen)
      if (nowMs - lastMs >= resolveMs) this.#seen.delete(id)
    const isDue =
      nowMs - this.#announcedMs >= intervalMs &&
      current.some(({ isAnnounced, firstMs }) => !isAnnounced && nowMs - firstMs >= confirmMs)
    if (isDue || isSent) {
      for (const seen of current) {
        seen.isAnnounced = true
        this.#named.add(seen.node)
      }
    }
    if (isDue && !isSent) {
      this.#announcedMs = nowMs
      return eventOf(
        fleet,
        'problems',
        pluralize(distinctProblems(fleet.problems).length, 'problem')
      )
    }
    if (this.#seen.size > 0 || this.#named.size === 0) return null
    const gone = fleet.nodes.filter(({ key, state }) => state === 'offline' && this.#named.has(key))
    const offline = gone.length === 0 ? '' : `; offline now: ${gone.length} of the affected nodes`
    this.#named.clear()
    return eventOf(fleet, 'problems-ended', `no problems are reported any more${offline}`)
  }

  #see(problem: Problem, nowMs: number): SeenProblem {
    const id = `${problemId(problem)} ${problem.severity}`
    const fresh = { node: problem.node?.key, firstMs: nowMs, lastMs: nowMs, isAnnounced: false }
    const seen = this.#seen.get(id) ?? fresh
    seen.lastMs = nowMs
    this.#seen.set(id, seen)
    return seen
  }
}

export function isUnheard({ problems }: FleetSnapshot): boolean {
  return problems.some(({ kind }) => kind === 'unheard')
}

function eventOf(fleet: FleetSnapshot, event: string, text: string): FleetEvent {
  const { atMs, network, name, problems } = fleet
  const id = `${event}/${network}/${Math.floor(atMs)}`
  const outlooks = fleet.rollouts.flatMap((rollout) => rollout.outlook ?? [])
  const outlook = outlooks.find(({ needsPerson }) => needsPerson) ?? outlooks[0]
  const serving = countServing(countedNodes(fleet.nodes), sampleScale(fleet))
  const fields = { serving, ...(outlook && { outlook }), ...listed(problems) }
  return { id, event, atMs, network, text: `${name ?? network}: ${text}`, ...fields }
}
