/**
 * Plays many outages of a service:
 * `npm run suite -- outages [--runs N] [--from SEED] [--bad | --gross | --shared | --cut-off | --incidents | --machines | --proof | --words | --events] [--trace] [--hashes]`.
 */
import { parseArgs } from 'node:util'
import { playRandomEvents } from '../../support/core/cutover/random-events.ts'
import { drawGrossHistory, playGross } from '../../support/histories/gross-history.ts'
import { drawCutOffHistory, playCutOff } from '../../support/histories/cut-off-history.ts'
import { drawIncidentHistory, playIncident } from '../../support/histories/incident-history.ts'
import { drawMachineHistory, playMachine } from '../../support/histories/machine-history.ts'
import { drawOutageHistory, playOutage } from '../../support/histories/outage-history.ts'
import { drawProofHistory, playProof } from '../../support/histories/proof-history.ts'
import { drawSharedHistory, playShared } from '../../support/histories/shared-history.ts'
import { drawWordsHistory, playWords } from '../../support/histories/words/words-history.ts'
import { hashDecisions } from './decision-hash.ts'

const print = (text: string): void => void process.stdout.write(`${text}\n`)
const { values } = parseArgs({
  options: {
    runs: { type: 'string', default: '1000' },
    from: { type: 'string', default: '1' },
    bad: { type: 'boolean', default: false },
    gross: { type: 'boolean', default: false },
    shared: { type: 'boolean', default: false },
    incidents: { type: 'boolean', default: false },
    'cut-off': { type: 'boolean', default: false },
    machines: { type: 'boolean', default: false },
    proof: { type: 'boolean', default: false },
    words: { type: 'boolean', default: false },
    events: { type: 'boolean', default: false },
    trace: { type: 'boolean', default: false },
    hashes: { type: 'boolean', default: false }
  }
})
const [first, runs] = [Number(values.from), Number(values.runs)]
const quality = values.bad ? 'bad' : 'good'
const hashOf = values.hashes ? hashDecisions() : null

async function play(seed: number): Promise<{ violation: string | null; trace: readonly string[] }> {
  if (values.gross) return await playGross(drawGrossHistory(seed))
  if (values.shared) return await playShared(drawSharedHistory(seed))
  if (values.incidents) return await playIncident(drawIncidentHistory(seed))
  if (values['cut-off']) return await playCutOff(drawCutOffHistory(seed))
  if (values.machines) return await playMachine(drawMachineHistory(seed))
  if (values.proof) return await playProof(drawProofHistory(seed))
  if (values.words) return await playWords(drawWordsHistory(seed), { logsScreens: values.trace })
  if (!values.events) return await playOutage(drawOutageHistory(seed, quality))
  try {
    return { violation: null, trace: [playRandomEvents(seed)] }
  } catch (error) {
    return { violation: `seed ${seed}: ${String(error)}`, trace: [] }
  }
}

let wrong = 0
for (let seed = first; seed < first + runs; seed++) {
  const { violation, trace } = await play(seed)
  if (values.trace) print(trace.join('\n'))
  if (hashOf !== null) print(`hash ${seed} ${hashOf(trace)}`)
  if (seed % 50 === 0) print(`played up to seed ${seed}`)
  if (violation === null) continue
  wrong++
  print(violation)
}
const hasIncidents =
  values.gross ||
  values.shared ||
  values.incidents ||
  values.machines ||
  values.proof ||
  values.words
const kind =
  hasIncidents || values['cut-off'] ? 'incidents' : values.events ? 'runs' : `${quality} releases`
print(`${wrong} of ${runs} ${kind} ended wrongly`)
process.exitCode = wrong === 0 && runs > 0 ? 0 : 1
