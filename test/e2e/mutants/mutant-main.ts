/** Plants a mutant, and sends its parent the violation, or null, for each seed that it receives. */
import { plant } from './hooks.ts'
import { mutants } from './mutants.ts'

const { edits, search, needsCluster = false, network = 'private' } = mutants[process.argv[2]!]!
plant(edits)
const { drawClusterHistory } = await import('../../support/histories/cluster-history.ts')
const { drawHistoryIn } = await import('../../support/histories/hardships.ts')
const { play } = await import('../../support/histories/world.ts')
const { searches } = await import('./searches.ts')

async function answer(seed: number): Promise<void> {
  if (search !== undefined) return void process.send!({ violation: await searches[search](seed) })
  const { violation } = await play(
    needsCluster ? drawClusterHistory(seed) : drawHistoryIn(network, seed)
  )
  process.send!({ violation: violation?.message ?? null })
}

process.on('message', (seed: number) => void answer(seed))
process.send!({ violation: null })
