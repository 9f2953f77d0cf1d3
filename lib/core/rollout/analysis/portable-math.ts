/**
 * `ln` and `exp` from the four basic operations, which every engine rounds identically. The BigInt
 * functions of the fleet's gate are too slow for the millions of windows in a simulation.
 */

/** The natural logarithm of a finite number of at least 1. */
export function ln(value: number): number {
  let doublings = 0
  for (; value > Math.SQRT2; value /= 2) doublings++
  // ln x = 2 artanh z, and |z| < 0.18.
  const z = (value - 1) / (value + 1)
  let sum = 0
  for (let n = 21; n >= 1; n -= 2) sum = sum * z * z + 1 / n
  return doublings * Math.LN2 + 2 * z * sum
}

/** e to the power of `value`, with a relative error below 10⁻¹². */
export function exp(value: number): number {
  if (value < -700) return 0
  let squarings = 0
  for (; Math.abs(value) > 0.5; value /= 2) squarings++
  let result = 1
  for (let n = 14; n >= 1; n--) result = 1 + (result * value) / n
  for (; squarings > 0; squarings--) result *= result
  return result
}
