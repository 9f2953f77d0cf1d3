/** Turns the latest answers of the other members (nodes) of this node's cluster into the health of each. */
import type { MemberState } from '../../records/frames/group.ts'
import type { Inquiry } from './inquiry.ts'

/**
 * A member is `failing` only by its own recent answer. A `silent` one may be serving on the other
 * side of a partition.
 */
export type MemberHealth = 'healthy' | 'restarting' | 'failing' | 'silent'

/** The other members, by their keys in hex. */
export type GroupView = ReadonlyMap<string, MemberHealth>

const healthByAnswer: Readonly<Record<MemberState, MemberHealth>> = {
  available: 'healthy',
  next: 'healthy',
  elsewhere: 'healthy',
  restarting: 'restarting',
  down: 'failing'
}

/** Only the answers to requests that were sent after `sinceMs` count. */
export function viewGroup(others: readonly string[], inquiry: Inquiry, sinceMs: number): GroupView {
  return new Map(
    others.map((key) => {
      const answer = inquiry.answers.get(key)
      return [key, answer && answer.to.atMs > sinceMs ? healthByAnswer[answer.state] : 'silent']
    })
  )
}

export function countMembers(view: GroupView, health: MemberHealth): number {
  return [...view.values()].filter((one) => one === health).length
}

/** Whether half or more of the members say that their app fails, so that no majority can serve. */
export function isGroupDown(view: GroupView, isOwnFailing: boolean): boolean {
  return 2 * (countMembers(view, 'failing') + Number(isOwnFailing)) >= view.size + 1
}
