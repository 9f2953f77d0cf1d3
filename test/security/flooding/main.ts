import { simulateAttack, fleetAttacks } from './fleet-attacks.ts'
import { floods } from './flood.ts'
import { readFlags, untimedFlag } from '../../support/flags.ts'

/**
 * Runs the attack simulations at a larger scale and times the floods:
 *
 *   npm run suite -- siege [--nodes 2000] [--seed 1]
 */
const { values } = readFlags({
  options: {
    ...untimedFlag,
    nodes: { type: 'string', default: '2000' },
    seed: { type: 'string', default: '1' }
  }
})
const [nodes, seed] = [Number(values.nodes), Number(values.seed)]
const floodMaxMs = values.untimed ? Infinity : 2_000
const failures: string[] = []
const print = (line: string): void => void process.stdout.write(`${line}\n`)

for (const siege of fleetAttacks) {
  const { honest, open, reached, medianMs, lastMs, bytesPerNode } = simulateAttack(
    siege,
    nodes,
    seed
  )
  print(siege.name)
  const times = `median ${(medianMs / 1_000).toFixed(1)} s, last ${(lastMs / 1_000).toFixed(1)} s`
  print(`  ${reached} of ${open} open nodes (${honest} honest)`)
  print(`  ${times}, ${Math.round(bytesPerNode)} bytes a node`)
  if (reached < open || open < siege.openShare * honest) failures.push(siege.name)
}
for (const flood of floods) {
  const { looked, taken, verified, cpuMs } = flood.play(100_000)
  const cost = `${verified} signatures checked, ${Math.round(cpuMs)} ms CPU`
  print(`100,000 ${flood.name}: ${looked} looked at, ${taken} taken, ${cost}`)
  if (taken > 0 || cpuMs > floodMaxMs) failures.push(flood.name)
}
print(failures.length === 0 ? 'ok' : `not ok: ${failures.join('; ')}`)
process.exitCode = failures.length === 0 ? 0 : 1
