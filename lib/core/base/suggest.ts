/** "Did you mean" suggestions for misspelled names. */
import { closest, distance } from 'fastest-levenshtein'

const editsMax = 2

/** Returns the closest of `known` within two edits of `word`, or null. Ties go to the first. */
export function suggest(word: string, known: readonly string[]): string | null {
  const near = known.filter((candidate) => distance(word, candidate) <= editsMax)
  return near.length === 0 ? null : closest(word, near)
}
