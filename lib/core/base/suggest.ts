/** "Did you mean" suggestions for misspelled names. */

/** Edit distance (insert, delete, replace, transpose), capped at 3. */
function distance(a: string, b: string): number {
  if (Math.abs(a.length - b.length) > 2) return 3
  let before: number[] = []
  let previous = Array.from({ length: b.length + 1 }, (_, index) => index)
  for (let i = 1; i <= a.length; i++) {
    const row = [i]
    for (let j = 1; j <= b.length; j++) {
      const substitution = at(previous, j - 1) + (a[i - 1] === b[j - 1] ? 0 : 1)
      let best = Math.min(substitution, at(previous, j) + 1, at(row, j - 1) + 1)
      if (i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]) {
        best = Math.min(best, at(before, j - 2) + 1)
      }
      row.push(best)
    }
    before = previous
    previous = row
  }
  return Math.min(3, at(previous, b.length))
}

/** Returns the closest of `known` within two edits of `word`, or null. Ties go to the first. */
export function suggest(word: string, known: readonly string[]): string | null {
  let closest: string | null = null
  let minEdits = 3
  for (const candidate of known) {
    const edits = distance(word, candidate)
    if (edits < minEdits) {
      minEdits = edits
      closest = candidate
    }
  }
  return closest
}

function at(row: readonly number[], index: number): number {
  return row[index] ?? 3
}
