import { authIdsMax } from '../../../core/records/frames/authority.ts'

/**
 * Selects the entries of `list` (most urgent first) for one AUTH_IDS frame. If they do not all fit,
 * half of the frame holds the most urgent and the other half rotates through the rest. Padding the
 * list therefore cannot hide a pause, and every entry is eventually sent.
 */
export function selectIdPage<T>(list: readonly T[], page: number, max = authIdsMax): readonly T[] {
  if (list.length <= max) return list
  const fixedCount = Math.floor(max / 2)
  const rest = list.slice(fixedCount)
  const size = max - fixedCount
  const from = (page * size) % rest.length
  return [...list.slice(0, fixedCount), ...[...rest, ...rest].slice(from, from + size)].slice(
    0,
    max
  )
}
