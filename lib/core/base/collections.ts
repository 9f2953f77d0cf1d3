/** Helpers for collections: medians, random samples, size limits and sorted arrays. */
import type { Random } from './ports.ts'

/** The middle value. Of two middle values it is the higher one. */
export function median(values: readonly number[]): number | undefined {
  return medianBy(values, (a, b) => a - b)
}

/** The middle value. Of two middle values it is the lower one. */
export function lowerMedian(values: readonly number[]): number | undefined {
  return medianBy(values, (a, b) => b - a)
}

/** The middle item in this order. Of two middle items it is the later one. */
export function medianBy<T>(items: readonly T[], order: (a: T, b: T) => number): T | undefined {
  return items.toSorted(order)[items.length >> 1]
}

/** Samples up to `count` items without replacement. */
export function sampleItems<T>(random: Random, items: readonly T[], count: number): T[] {
  const remaining = [...items]
  const picked: T[] = []
  while (picked.length < count && remaining.length > 0) {
    const [item] = remaining.splice(Math.floor(random.next() * remaining.length), 1)
    if (item !== undefined) picked.push(item)
  }
  return picked
}

/**
 * Samples `count` peers, reserving half for members where available. Non-member identities are free
 * to create and could otherwise absorb most of a broadcast.
 */
export function samplePeers<P extends { readonly member: unknown }>(
  random: Random,
  peers: readonly P[],
  count: number
): P[] {
  const members = peers.filter(({ member }) => member !== null)
  const pickedMembers = sampleItems(random, members, Math.ceil(count / 2))
  const others = peers.filter((peer) => !pickedMembers.includes(peer))
  return [...pickedMembers, ...sampleItems(random, others, count - pickedMembers.length)]
}

/** Evicts the oldest key if there are more than `max`. Bounds data supplied by peers. */
export function evictOldest<K>(map: Map<K, unknown> | Set<K>, max: number): void {
  if (map.size <= max) return
  const [oldest] = map.keys()
  if (oldest !== undefined) map.delete(oldest)
}

/** Binary search, insertion and removal on sorted arrays. */
type Comparator<T> = (a: T, b: T) => number

export function insertSorted<T>(list: T[], item: T, compare: Comparator<T>): void {
  const index = lowerBound(list, (element) => compare(element, item) < 0)
  list.splice(index, 0, item)
}

/** Removes the element equal to `item`, which must be present. */
export function removeSorted<T>(list: T[], item: T, compare: Comparator<T>): void {
  const index = lowerBound(list, (element) => compare(element, item) < 0)
  list.splice(index, 1)
}

/** The index of the first element for which `isBefore` is false, in a list where those come last. */
export function lowerBound<T>(list: readonly T[], isBefore: (element: T) => boolean): number {
  let low = 0
  let high = list.length
  while (low < high) {
    const middle = (low + high) >> 1
    const element = list[middle]
    if (element !== undefined && isBefore(element)) low = middle + 1
    else high = middle
  }
  return low
}
