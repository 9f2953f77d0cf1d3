/** Plants faults one at a time, and looks for a history or a test that shows each. */
import { fork } from 'node:child_process'
import { readFlags } from '../../support/flags.ts'
import { drawClusterHistory } from '../../support/histories/cluster-history.ts'
import { drawHistoryIn, type HardHistory } from '../../support/histories/hardships.ts'
import { play } from '../../support/histories/world.ts'
import type { Mutant } from './mutant.ts'
import { mutants } from './mutants.ts'
import { findRuleKiller, isRule } from './rule-mutants.ts'
import { ruleTests } from './rule-tests.ts'
import { searches } from './searches.ts'

const choices = [...Object.keys(mutants), 'rules'].join()
const { values } = readFlags({
  options: {
    only: { type: 'string', default: choices },
    runs: { type: 'string', default: '200' }
  }
})
const print = (text: string): void => void process.stdout.write(`${text}\n`)

/** The seeds of `npm run suite -- histories`, those with the fewest servers first. */
function historiesFor({
  needsCluster = false,
  network = 'private',
  suits = () => true
}: Mutant): readonly HardHistory[] {
  const draw = needsCluster ? drawClusterHistory : (seed: number) => drawHistoryIn(network, seed)
  const all = Array.from({ length: 2_000 }, (_, index) => draw(index + 1))
  return all.toSorted((a, b) => a.servers - b.servers).filter(suits)
}

/** The seeds to try, each with a check that it passes without the mutant. */
function candidatesFor(mutant: Mutant): { seed: number; passes: () => Promise<boolean> }[] {
  const { search } = mutant
  if (search === undefined)
    return historiesFor(mutant).map((history) => ({
      seed: history.seed,
      passes: async () => (await play(history)).violation === null
    }))
  return Array.from({ length: Number(values.runs) }, (_, index) => ({
    seed: index + 1,
    passes: async () => (await searches[search](index + 1)) === null
  }))
}

/** Describes the first history that fails with the mutant and passes without it, or returns null. */
async function findKiller(name: string, mutant: Mutant): Promise<string | null> {
  const child = fork(new URL('./mutant-main.js', import.meta.url), [name])
  const exited = new Promise<never>((_, reject) => {
    child.once('exit', (code) => reject(new Error(`mutant ${name} exited with ${code}`)))
  })
  const reply = (): Promise<{ violation: string | null }> =>
    Promise.race([new Promise<never>((resolve) => child.once('message', resolve)), exited])
  try {
    await reply()
    for (const { seed, passes } of candidatesFor(mutant).slice(0, Number(values.runs))) {
      child.send(seed)
      const { violation } = await reply()
      if (violation !== null && (await passes())) return `seed ${seed}, ${violation.split('\n')[0]}`
    }
    return null
  } finally {
    child.kill()
  }
}

const names = values.only
  .split(',')
  .flatMap((name) => (name === 'rules' ? Object.keys(ruleTests) : name))
let survivors = 0
for (const name of names) {
  const mutant = mutants[name]
  if (mutant === undefined && !isRule(name)) throw new Error(`no mutant ${name}; use ${choices}`)
  const killer = isRule(name) ? findRuleKiller(name) : await findKiller(name, mutant!)
  if (killer === null) survivors++
  print(`${name} (${mutant?.description ?? 'the rule is inverted'}): ${killer ?? 'SURVIVED'}`)
}
print(`${names.length - survivors} passed, ${survivors} failed`)
process.exitCode = survivors === 0 ? 0 : 1
