/** Decides which old processes must have ended before a new one starts. */
import type { ProcessOrder } from '../types.ts'

/** One instance of a process, and all processes of its version. */
export interface Member {
  readonly order: ProcessOrder
  readonly instance: number
  readonly orders: readonly ProcessOrder[]
}

export function mustWaitFor(next: Member, old: Member): boolean {
  const mayOverlap = next.order.overlaps && old.order.overlaps
  if (isSame(next, old)) return !mayOverlap
  const isExclusive = [next, old].some(({ orders }) => !orders.some(({ overlaps }) => overlaps))
  const areSingletons = !next.order.overlaps && !old.order.overlaps
  return (isExclusive || areSingletons) && mayReplace(next, old)
}

/**
 * Whether a worker may do the work of an old one with another name or number. It does not if both
 * exist in both versions, unless it has taken over the other's command.
 */
function mayReplace(next: Member, old: Member): boolean {
  if (next.order.runs === 'scheduled' || old.order.runs === 'scheduled') return false
  const former = counterpart(next, old.orders)
  if (former === undefined || counterpart(old, next.orders) === undefined) return true
  const command = commandOf(next.order)
  return command !== commandOf(former) && command === commandOf(old.order)
}

function isSame(a: Member, b: Member): boolean {
  return a.order.name === b.order.name && a.instance === b.instance
}

/** The order of the same worker in another version. */
function counterpart({ order, instance }: Member, orders: Member['orders']) {
  return orders.find(
    ({ name, count, runs }) => name === order.name && instance <= count && runs !== 'scheduled'
  )
}

function commandOf({ run }: ProcessOrder): string {
  return JSON.stringify(run.container?.argv ?? run.argv).replaceAll(run.release, '')
}
