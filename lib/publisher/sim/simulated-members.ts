/** Gives simulated members each other's statuses, so that they take turns. No decision belongs here. */
import { cached } from '../../core/base/memoize.ts'
import type { Members, OtherMember, Step } from '../../core/rollout/analysis/turns.ts'

/** What a member's status says about the release. */
export interface MemberStatus {
  readonly step: Step | null
  readonly runsRelease: boolean
}

interface Entry extends MemberStatus {
  readonly sinceMs: number
  /** Stands for the order of the keys. */
  readonly serial: number
}

/** No row of the table of blame counts more than two other members with one step. */
const shownPerStatus = 3

/** The statuses of the simulated members. Each reaches all others at once. */
export class SimulatedMembers {
  readonly #isOpenNetwork: boolean
  readonly #entries = new Map<object, Entry>()
  /** By status, in the order in which the members have reached it. */
  readonly #groups = new Map<string, Set<Entry>>()
  #serial = 0

  constructor(isOpenNetwork = false) {
    this.#isOpenNetwork = isOpenNetwork
  }

  publish(node: object, { step, runsRelease }: MemberStatus, nowMs: number): void {
    const before = this.#entries.get(node)
    if (before?.step === step && before.runsRelease === runsRelease) return
    if (before !== undefined) this.#groupOf(before).delete(before)
    const entry = { step, runsRelease, sinceMs: nowMs, serial: this.#serial++ }
    this.#entries.set(node, entry)
    this.#groupOf(entry).add(entry)
  }

  seenBy(node: object, nowMs: number): Members {
    const own = this.#entries.get(node)
    const others: OtherMember[] = []
    for (const group of this.#groups.values()) {
      const limit = others.length + shownPerStatus
      for (const entry of group) {
        if (others.length === limit) break
        if (entry === own) continue
        const { step, runsRelease, sinceMs, serial } = entry
        const isAhead = step !== own?.step || serial < own.serial
        others.push({ step: step ?? '', stepMs: nowMs - sinceMs, ageMs: 0, runsRelease, isAhead })
      }
    }
    return { others, isOpenNetwork: this.#isOpenNetwork }
  }

  #groupOf({ step, runsRelease }: MemberStatus): Set<Entry> {
    return cached(this.#groups, `${step} ${runsRelease}`, () => new Set())
  }
}
