/** Which copies of the app's data go first. Ages count from the newest copy, so a wrong clock deletes none. */
import { diskMarginBytes } from '../../../core/base/limits.ts'
import { DAY } from '../../../core/base/units.ts'

export interface KeptCopy {
  readonly atMs: number
  readonly bytes: number
  /** It is from before a release that has failed, or is still on trial. */
  readonly isHeld: boolean
}

const copiesMax = 4
/** Including those that are held. */
const heldCopiesMax = 6
/** A copy is not given up for less than this share of the free space, which would help nobody. */
const leastGain = 1 / 16

/**
 * `copies` is oldest first. The copy from before the last day's releases goes last. A healthy release
 * can damage the data, and its fixes follow it closely, so the copy with the shortest time since the
 * previous one goes first.
 */
export function removalOrder<T extends KeptCopy>(copies: readonly T[]): readonly T[] {
  const essential = essentialCopies(copies)
  const worth = (copy: T): number => {
    const index = copies.indexOf(copy)
    // Data that has lost half of its size may be damaged.
    if (copy.bytes > 2 * (copies[index + 1]?.bytes ?? Infinity)) return Number.MAX_SAFE_INTEGER
    return copy.atMs - (copies[index - 1] ?? copy).atMs
  }
  const others = copies.filter((copy) => !essential.includes(copy))
  return [...others.toSorted((a, b) => worth(a) - worth(b)), ...essential]
}

/** The copies beyond the number that a node keeps. */
export function surplusCopies<T extends KeptCopy>(copies: readonly T[]): readonly T[] {
  const essential = essentialCopies(copies)
  const spare = removalOrder(copies).filter((copy) => !essential.includes(copy))
  const surplus: T[] = []
  for (const copy of spare.toSorted((a, b) => Number(a.isHeld) - Number(b.isHeld)))
    if (copies.length - surplus.length > (copy.isHeld ? heldCopiesMax : copiesMax))
      surplus.push(copy)
  return surplus
}

/**
 * The copy that gives way to the app now, or null. An app may need as much again as its data, as for
 * a compaction. The last copy waits longer. `freeBytesOf` is about the disk that has the copy.
 */
export function copyToGiveUp<T extends KeptCopy>(
  copies: readonly T[],
  freeBytesOf: (copy: T) => number
): T | null {
  const order = removalOrder(copies)
  const dataBytes = copies.at(-1)?.bytes ?? 0
  const isInTheWay = (copy: T): boolean => {
    const wanted = diskMarginBytes + (copy === order.at(-1) ? dataBytes / 4 : dataBytes)
    return !copy.isHeld && freeBytesOf(copy) < Math.min(wanted, copy.bytes / leastGain)
  }
  const last = order.at(-1)
  if (last === undefined || !isInTheWay(last)) return order.find(isInTheWay) ?? null
  // A smaller copy on the same disk goes before the last one, however little it frees.
  return order.find((copy) => !copy.isHeld && freeBytesOf(copy) <= freeBytesOf(last)) ?? null
}

/**
 * The copies that give way to a download or a new copy; none unless they free `missingBytes`. The last
 * to go stays for a day, and for an urgent release, which probably repairs what that copy precedes.
 */
export function copiesToDisplace<T extends KeptCopy>(
  copies: readonly T[],
  need: {
    readonly missingBytes: number
    readonly nowMs: number
    readonly isUrgent: boolean
    readonly bytesOnDisk: (copy: T) => number
  }
): readonly T[] {
  const order = removalOrder(copies)
  const isRecent = need.nowMs - (copies.at(-1)?.atMs ?? 0) < DAY
  const displaced: T[] = []
  let missing = need.missingBytes
  for (const copy of need.isUrgent || isRecent ? order.slice(0, -1) : order) {
    if (missing <= 0 || copy.isHeld || need.bytesOnDisk(copy) === 0) continue
    displaced.push(copy)
    missing -= need.bytesOnDisk(copy)
  }
  return missing <= 0 ? displaced : []
}

/** In the order in which they go: the last before the last day, the newest, and the first of that day. */
function essentialCopies<T extends KeptCopy>(copies: readonly T[]): readonly T[] {
  const newest = copies.at(-1)
  if (newest === undefined) return []
  const first = copies.findIndex(({ atMs }) => newest.atMs - atMs < DAY)
  return [...new Set([copies[first - 1], newest, copies[first]])].filter((one) => one !== undefined)
}
