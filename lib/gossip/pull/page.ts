import { authIdsMax } from '../../records/frames/authority.ts'

/**
 * What one AUTH_IDS names of `list`, the most urgent first: all of it, or its first half frame and
 * of the rest another part at each turn. So nobody can fill the list until a pause falls out of it,
 * and who lacks much gets all of it in time.
 */
export function pageOf<T>(list: readonly T[], turn: number, max = authIdsMax): readonly T[] {
  if (list.length <= max) return list
  const always = Math.floor(max / 2)
  const rest = list.slice(always)
  const size = max - always
  const from = (turn * size) % rest.length
  return [...list.slice(0, always), ...[...rest, ...rest].slice(from, from + size)].slice(0, max)
}
