/**
 * Polls the other members (nodes) of this node's cluster for their health. Polling ends after two rounds in
 * which nobody has called `renew`.
 */
import { noop } from '../../../core/base/noop.ts'
import type { Clock } from '../../../core/base/ports.ts'
import { SECOND } from '../../../core/base/units.ts'
import { countMembers, viewGroup, type GroupView } from '../../../core/cutover/guard/group-view.ts'
import { guardTimes } from '../../../core/cutover/guard/stop-guard.ts'
import type { WorkState } from '../../../core/records/frames/group.ts'
import type { GroupInquirer } from './group-inquirer.ts'
import type { StopLimit } from './group-port.ts'
import type { Roster } from './roster.ts'

const shortestRoundMs = 4 * SECOND
/** In an outage every member asks every other, so a large group asks less often. */
const roundMsPerMember = 200
/** A member is silent once it has missed this many requests. */
const silentRounds = 3

interface GroupWatchDeps {
  readonly clock: Clock
  /** Not the one that asks for stops, whose inquiry ends with each stop. */
  readonly inquirer: GroupInquirer
  readonly roster: Pick<Roster, 'isKnown'>
  /** Asks for a reconcile, in which a watch that is still needed is renewed. */
  readonly onChange: () => void
}

export class GroupWatch {
  readonly #deps: GroupWatchDeps
  /** The rounds since the last renewal. */
  #unrenewed = 0
  #cancelTimer = noop

  constructor(deps: GroupWatchDeps) {
    this.#deps = deps
  }

  /** Null while nobody watches, the members are unknown, or their first answers are on the way. */
  get view(): GroupView | null {
    const { clock, inquirer, roster } = this.#deps
    const { inquiry } = inquirer
    if (inquiry === null || !roster.isKnown) return null
    const [nowMs, others] = [clock.steadyMs(), inquirer.others()]
    const view = viewGroup(others, inquiry, nowMs - silentRounds * roundMs(others))
    const waitMs = countMembers(view, 'silent') > 0 ? guardTimes.silentMs : guardTimes.gatherMs
    return nowMs < inquiry.sinceMs + waitMs ? null : view
  }

  /** What the member's last answer says about its work. */
  workOf(key: string): WorkState | null {
    return this.#deps.inquirer.inquiry?.answers.get(key)?.work ?? null
  }

  /** The members that have said that they are stalled. */
  get stalled(): readonly string[] {
    return this.#deps.inquirer.others().filter((key) => this.workOf(key) === 'stalled')
  }

  renew(limit: StopLimit): void {
    this.#unrenewed = 0
    if (this.#deps.inquirer.inquire('probe', limit).asked === 0) this.#ask(guardTimes.gatherMs)
  }

  close(): void {
    this.#cancelTimer()
    this.#deps.inquirer.end()
  }

  #ask(nextInMs: number): void {
    const { clock, inquirer, onChange } = this.#deps
    this.#cancelTimer()
    inquirer.ask({ isBlocked: false })
    this.#cancelTimer = clock.after(nextInMs, () => {
      if (this.#unrenewed++ > 1) this.close()
      else this.#ask(roundMs(inquirer.others()))
      onChange()
    })
  }
}

function roundMs(others: readonly string[]): number {
  return Math.max(shortestRoundMs, others.length * roundMsPerMember)
}
