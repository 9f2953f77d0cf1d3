/** The histories that are replayed on real daemons. */
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { drawBasicHistory, type History, type Quality } from '../../support/histories/history.ts'

/** These have at most four servers at first, and together every kind of action. */
const seeds = [34, 55, 57, 91, 155, 198, 203, 225, 243]

const qualityOf = (number: number): Quality =>
  number % 10 === 0 ? 'good' : number % 4 === 0 ? 'errors' : 'crash'

/** Twice, nine releases fail in a row and the tenth is good. */
export const twentyReleases: History = {
  seed: 0,
  servers: 2,
  hasSeeder: true,
  traffic: 10,
  isStaged: false,
  steps: Array.from({ length: 20 }, (_, index) => ({
    tag: 'release',
    quality: qualityOf(index + 1),
    via: 'laptop',
    startMs: SECOND,
    afterMs: 40 * MINUTE
  }))
}

export const defaultHistories = ['twenty', ...seeds.map(String)]

/** `name` is a seed, or `twenty`. */
export function historyNamed(name: string): History {
  return name === 'twenty' ? twentyReleases : drawBasicHistory(Number(name))
}
