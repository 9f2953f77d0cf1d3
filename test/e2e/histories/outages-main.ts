/** Plays many outages of a service: `npm run test:outages -- [--runs N] [--from SEED] [--bad | --incidents] [--trace]`. */
import { parseArgs } from 'node:util'
import { drawIncidentHistory, playIncident } from '../../support/histories/incident-history.ts'
import { drawOutageHistory, playOutage } from '../../support/histories/outage-history.ts'

const print = (text: string): void => void process.stdout.write(`${text}\n`)
const { values } = parseArgs({
  options: {
    runs: { type: 'string', default: '1000' },
    from: { type: 'string', default: '1' },
    bad: { type: 'boolean', default: false },
    incidents: { type: 'boolean', default: false },
    trace: { type: 'boolean', default: false }
  }
})
const [first, runs] = [Number(values.from), Number(values.runs)]
const quality = values.bad ? 'bad' : 'good'
let wrong = 0
for (let seed = first; seed < first + runs; seed++) {
  const { violation, trace } = await (values.incidents
    ? playIncident(drawIncidentHistory(seed))
    : playOutage(drawOutageHistory(seed, quality)))
  if (values.trace) print(trace.join('\n'))
  if (seed % 50 === 0) print(`played up to seed ${seed}`)
  if (violation === null) continue
  wrong++
  print(violation)
}
print(`${wrong} of ${runs} ${values.incidents ? 'incidents' : `${quality} releases`} ended wrongly`)
process.exitCode = wrong === 0 && runs > 0 ? 0 : 1
