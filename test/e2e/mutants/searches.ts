/** The seeded searches besides the histories of releases. Each returns the violation of a seed. */
import { playAnalysis } from '../../support/histories/analysis-history.ts'
import { playUpdaters } from '../../support/histories/updaters/play.ts'
import { playVariables } from '../../support/histories/variables-world.ts'

export const searches = {
  analysis: async (seed: number) => playAnalysis(seed).violation,
  updaters: async (seed: number) => (await playUpdaters(seed)).violation,
  variables: async (seed: number) => (await playVariables(seed)).violation
}
