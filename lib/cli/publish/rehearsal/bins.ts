/** Number of histogram bins. */
const BIN_COUNT = 40

/** Counts values from 0 to 1 into equal-width bins. */
export function binned(shares: readonly number[]): readonly number[] {
  const counts = Array.from({ length: BIN_COUNT }, () => 0)
  for (const share of shares) {
    const index = Math.min(BIN_COUNT - 1, Math.floor(share * BIN_COUNT))
    counts[index] = (counts[index] ?? 0) + 1
  }
  return counts
}
