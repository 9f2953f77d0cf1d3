/** Set by `npm run suite -- seeded`. Only all of a test's seeds together reach every state that it lists. */
export const playsAllSeeds = process.env['TEST_SEEDS'] === 'all'

/** The seeds that CI plays, or all of them under `npm run suite -- seeded`. */
export function firstSeeds(count: number, seeds: readonly number[]): readonly number[] {
  return playsAllSeeds ? seeds : seeds.slice(0, count)
}
