import { parentPort } from 'node:worker_threads'
import { killEverywhere, type CrashTally } from './exhaustive-kills.ts'
import { upgradeScenarios } from '../../support/core/cutover/upgrade-scenarios.ts'

// Worker thread that runs the simulated kills while the main thread waits on real daemons.
const again = [Infinity, ...Array.from({ length: 24 }, (_, point) => point + 1)]
const tally: CrashTally = { runs: 0, half: 0, faults: [] }
for (const scenario of upgradeScenarios) {
  const before = tally.runs
  killEverywhere(scenario, { alive: [true, false], again }, tally)
  parentPort?.postMessage(`${scenario.name}: ${tally.runs - before} runs`, [])
}
parentPort?.postMessage(tally, [])
