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
