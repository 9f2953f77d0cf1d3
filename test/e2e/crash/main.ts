import { availableParallelism } from 'node:os'
import { Worker } from 'node:worker_threads'
import { fileURLToPath } from 'node:url'
import { crashCasesFor, upgradePaths } from './process-cases.ts'
import type { CrashTally } from './exhaustive-kills.ts'
import { runCrashCase } from './process-runner.ts'
import { readFlags } from '../../support/flags.ts'

/**
 * Entry point of `npm run suite -- crash`. Kills the simulated daemon after every journal write and
 * command, and again during recovery; kills real daemons with SIGKILL at every edge. Exits with 1
 * if any run ends in an inconsistent state. `--jobs` is the number of real daemons at a time.
 * `--sample N` runs only N of the cases with real daemons, and no simulation.
 */
const { values } = readFlags({
  options: {
    jobs: { type: 'string', default: String(availableParallelism() + 1) },
    sample: { type: 'string' }
  }
})
for (const [name, value] of Object.entries(values)) {
  if (!/^[1-9]\d*$/.test(value)) throw new Error(`--${name} needs a positive whole number`)
}
const [simulated, real] = await Promise.all([runSimulated(), runRealDaemons(Number(values.jobs))])
print(`simulated: ${simulated.runs} runs, ${simulated.half} half states`)
print(`real daemons: ${real.runs} runs, ${real.half} half states`)
for (const failure of [...simulated.faults, ...real.faults].slice(0, 50)) print(failure)
print(`${simulated.runs + real.runs} runs, ${simulated.half + real.half} half states`)
process.exitCode = simulated.half + real.half === 0 ? 0 : 1

async function runSimulated(): Promise<CrashTally> {
  if (values.sample !== undefined) return { runs: 0, half: 0, faults: [] }
  return await new Promise((resolve, reject) => {
    const thread = new Worker(fileURLToPath(new URL('./simulation-worker.js', import.meta.url)))
    thread.on('message', (message: string | CrashTally) => {
      if (typeof message === 'string') print(message)
      else resolve(message)
    })
    thread.on('error', reject)
    thread.on('exit', (code) => reject(new Error(`the thread ended with ${code}`)))
  })
}

async function runRealDaemons(concurrency: number): Promise<CrashTally> {
  const tally: CrashTally = { runs: 0, half: 0, faults: [] }
  const known = upgradePaths.flatMap(crashCasesFor)
  const step = Math.ceil(known.length / Number(values.sample ?? known.length))
  const cases = known.filter((_, index) => index % step === 0)
  const all = cases.length
  const work = async (): Promise<void> => {
    for (let crashCase = cases.shift(); crashCase !== undefined; crashCase = cases.shift()) {
      const failure = await runCrashCase(crashCase)
      tally.runs++
      if (tally.runs % 10 === 0) print(`real daemons: ${tally.runs} of ${all} runs`)
      if (failure === null) continue
      tally.half++
      const where = `killed at ${crashCase.kills.join(', ')}`
      tally.faults.push(`${crashCase.from} to ${crashCase.to}, ${where}: ${failure}`)
    }
  }
  await Promise.all(Array.from({ length: concurrency }, work))
  return tally
}

function print(line: string): void {
  process.stdout.write(`${line}\n`)
}
