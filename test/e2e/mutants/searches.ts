/** The seeded searches besides the histories of releases. Each returns the violation of a seed. */
import { playOutages } from '../../support/core/client-outages.ts'
import { playClients } from '../../support/core/client-verdicts.ts'
import {
  playBadReleases,
  playLateRise,
  playUsualErrors,
  playRareHangs,
  playScatteredErrors
} from '../../support/core/failure-shares.ts'
import { playDelays } from '../../support/core/rollout/delayed-fleet.ts'
import { playWorker } from '../../support/core/workers.ts'
import { playOrdersAlone } from '../../support/host/orders-history.ts'
import { playAnalysis } from '../../support/histories/analysis-history.ts'
import { drawBusyHistory } from '../../support/histories/busy-history.ts'
import { drawCutOffHistory, playCutOff } from '../../support/histories/cut-off-history.ts'
import { playFollowerSpread } from '../../support/histories/follower-spread-history.ts'
import { drawFormatHistory } from '../../support/histories/format-history.ts'
import { playFormats } from '../../support/histories/format-world.ts'
import { drawSharedHistory, playShared } from '../../support/histories/shared-history.ts'
import { drawGrossHistory, playGross } from '../../support/histories/gross-history.ts'
import { drawIncidentHistory, playIncident } from '../../support/histories/incident-history.ts'
import { drawInputHistory } from '../../support/histories/inputs/input-history.ts'
import { playInputs } from '../../support/histories/inputs/input-world.ts'
import { checkSlowFleet, slowFleets } from '../../support/histories/stated-times.ts'
import { drawLyingHistory, playLying } from '../../support/histories/lying-member.ts'
import { drawProofHistory, playProof } from '../../support/histories/proof-history.ts'
import { drawMachineHistory, playMachine } from '../../support/histories/machine-history.ts'
import {
  lastSeedWithoutActs,
  lastSeedWithoutQuits,
  playUpdaters
} from '../../support/histories/updaters/play.ts'
import { drawSupersededHistory } from '../../support/histories/superseded-history.ts'
import { playVariables, playVariablesInOutage } from '../../support/histories/variables-world.ts'
import { playVerify } from '../../support/histories/verify-history.ts'
import { drawWordsHistory, playWords } from '../../support/histories/words/words-history.ts'
import { playWorseReading } from '../../support/histories/worse-history.ts'
import { play } from '../../support/histories/world.ts'

export const searches = {
  analysis: async (seed: number) => playAnalysis(seed).violation,
  busy: async (seed: number) => (await play(drawBusyHistory(seed))).violation?.message ?? null,
  clients: async (seed: number) => playClients(seed).violation,
  shares: async (seed: number) => playBadReleases(seed),
  'late-rise': async (seed: number) => playLateRise(seed),
  'rare-hangs': async (seed: number) => playRareHangs(seed),
  'scattered-errors': async (seed: number) => playScatteredErrors(seed),
  'usual-errors': async (seed: number) => playUsualErrors(seed),
  'client-outages': async (seed: number) => playOutages(seed).violation,
  'cut-off': async (seed: number) => (await playCutOff(drawCutOffHistory(seed))).violation,
  delays: async (seed: number) => playDelays(seed),
  estimates: async (seed: number) => {
    const fleets = Object.values(slowFleets)
    return await checkSlowFleet(fleets[seed % fleets.length]!)
  },
  followers: async (seed: number) => playFollowerSpread(seed),
  formats: async (seed: number) => (await playFormats(drawFormatHistory(seed))).violation,
  shared: async (seed: number) => (await playShared(drawSharedHistory(seed))).violation,
  gross: async (seed: number) => (await playGross(drawGrossHistory(seed))).violation,
  incidents: async (seed: number) => (await playIncident(drawIncidentHistory(seed))).violation,
  inputs: async (seed: number) =>
    (await playInputs(drawInputHistory(seed))).violation?.message ?? null,
  lies: async (seed: number) =>
    (await playLying(drawLyingHistory(seed))).violation?.message ?? null,
  machines: async (seed: number) => (await playMachine(drawMachineHistory(seed))).violation,
  orders: playOrdersAlone,
  proof: async (seed: number) => (await playProof(drawProofHistory(seed))).violation,
  quits: async (seed: number) => (await playUpdaters(lastSeedWithoutQuits + seed)).violation,
  readings: playWorseReading,
  superseded: async (seed: number) =>
    (await play(drawSupersededHistory(seed))).violation?.message ?? null,
  updaters: async (seed: number) => (await playUpdaters(seed)).violation,
  users: async (seed: number) => (await playUpdaters(lastSeedWithoutActs + seed)).violation,
  variables: async (seed: number) => (await playVariables(seed)).violation,
  'variables-in-outage': async (seed: number) => (await playVariablesInOutage(seed)).violation,
  verify: async (seed: number) => playVerify(seed),
  words: async (seed: number) => (await playWords(drawWordsHistory(seed))).violation,
  workers: async (seed: number) => playWorker(seed)
}
