/** Bounds the space of containers' rescued files, without deleting the only copy of a path. */
import { MIB } from '../../core/base/units.ts'

const rescuesMax = 8
export const rescuedBytesMax = 1024 * MIB

/** The bytes of each path in a rescue. */
export type RescuedSizes = ReadonlyMap<string, number>

/**
 * The oldest of `rescues` that must go to keep the limits. A rescue stays if it has the newest or the
 * largest copy of a path: an app that has lost its files and keeps restarting must not displace them.
 */
export function surplusRescues<T extends { readonly sizes: RescuedSizes }>(
  rescues: readonly T[]
): readonly T[] {
  const [newest, largest] = [new Map<string, T>(), new Map<string, T>()]
  for (const rescue of rescues) {
    for (const [path, bytes] of rescue.sizes) {
      newest.set(path, rescue)
      if (bytes > (largest.get(path)?.sizes.get(path) ?? -1)) largest.set(path, rescue)
    }
  }
  const needed = new Set([...newest.values(), ...largest.values()])
  const surplus: T[] = []
  let bytes = bytesOf(rescues)
  for (const rescue of rescues.filter((one) => !needed.has(one))) {
    if (rescues.length - surplus.length <= rescuesMax && bytes <= rescuedBytesMax) break
    surplus.push(rescue)
    bytes -= bytesOf([rescue])
  }
  return surplus
}

export function bytesOf(rescues: readonly { readonly sizes: RescuedSizes }[]): number {
  return rescues.flatMap(({ sizes }) => [...sizes.values()]).reduce((sum, size) => sum + size, 0)
}
