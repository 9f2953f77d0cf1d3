/** Binary search, insertion and removal on sorted arrays. */
type Comparator<T> = (a: T, b: T) => number

export function insertSorted<T>(list: T[], item: T, compare: Comparator<T>): void {
  list.splice(lowerBound(list, item, compare), 0, item)
}

/** Removes the element equal to `item`, which must be present. */
export function removeSorted<T>(list: T[], item: T, compare: Comparator<T>): void {
  list.splice(lowerBound(list, item, compare), 1)
}

/** Index of the first element that does not sort before `item`. */
export function lowerBound<T, U>(
  list: readonly T[],
  item: U,
  compare: (element: T, item: U) => number
): number {
  let low = 0
  let high = list.length
  while (low < high) {
    const middle = (low + high) >> 1
    const element = list[middle]
    if (element !== undefined && compare(element, item) < 0) low = middle + 1
    else high = middle
  }
  return low
}
