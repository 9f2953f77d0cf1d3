import { availableParallelism } from 'node:os'
import { Worker } from 'node:worker_threads'
import { fileURLToPath } from 'node:url'
import { deedsOf, ways } from './deeds.ts'
import type { Tally } from './exhaust.ts'
import { killed } from './outside.ts'
import { readFlags } from '../tools/flags.ts'

/**
 * Kills everywhere, `npm run test:crash`: on paper after every journal write and every command, and
 * again at each of the next points while it recovers; and real daemons by SIGKILL at every edge, a
 * few homes at a time. Counts runs and half states; exit 1 for any.
 */
readFlags({})
const [paper, real] = await Promise.all([onPaper(), inHomes(availableParallelism() + 1)])
say(`on paper: ${paper.runs} runs, ${paper.half} half states`)
say(`real daemons: ${real.runs} runs, ${real.half} half states`)
for (const fault of [...paper.faults, ...real.faults].slice(0, 50)) say(fault)
say(`${paper.runs + real.runs} runs, ${paper.half + real.half} half states`)
process.exitCode = paper.half + real.half === 0 ? 0 : 1

async function onPaper(): Promise<Tally> {
  return await new Promise((resolve, reject) => {
    const thread = new Worker(fileURLToPath(new URL('./paper.js', import.meta.url)))
    thread.on('message', (message: string | Tally) => {
      if (typeof message === 'string') say(message)
      else resolve(message)
    })
    thread.on('error', reject)
    thread.on('exit', (code) => reject(new Error(`the thread ended with ${code}`)))
  })
}

async function inHomes(homes: number): Promise<Tally> {
  const tally: Tally = { runs: 0, half: 0, faults: [] }
  const deeds = ways.flatMap(deedsOf)
  const all = deeds.length
  const work = async (): Promise<void> => {
    for (let deed = deeds.shift(); deed !== undefined; deed = deeds.shift()) {
      const fault = await killed(deed)
      tally.runs++
      if (tally.runs % 10 === 0) say(`real daemons: ${tally.runs} of ${all} runs`)
      if (fault === null) continue
      tally.half++
      const where = `killed at ${deed.kills.join(', ')}`
      tally.faults.push(`${deed.from} to ${deed.to}, ${where}: ${fault}`)
    }
  }
  await Promise.all(Array.from({ length: homes }, work))
  return tally
}

function say(line: string): void {
  process.stdout.write(`${line}\n`)
}
