import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { table } from './delta/report.ts'
import { quantile, thinkMs, type Sample } from './handover/load.ts'
import { Peer } from './handover/peer.ts'
import { nginxReload, plainRestart } from './handover/baselines.ts'
import {
  exclusive,
  countResources,
  openRig,
  overlapped,
  storeChange,
  measureRollbacks,
  undisturbed,
  type Exclusive
} from './handover/rounds.ts'
import { readFlags } from '../support/flags.ts'
import { removeTree } from '../support/remove-tree.ts'
import { reservePort } from '../support/ports.ts'

/**
 * Measures latency and lost requests during handovers.
 *
 *   npm run bench -- handover [-- --count 100] [--exclusive 20] [--rate 300] [--storeRate 100]
 *
 * The load is open-loop, half of it on keep-alive connections. Zero loss requires clients to reuse
 * a connection within half the app's linger time. A real launcher is driven by the daemon's cutover
 * executor, without a swarm. Exits with 1 if an overlapped handover loses a request or leaks a
 * descriptor or process.
 */
const options = {
  count: { type: 'string', default: '100' },
  exclusive: { type: 'string', default: '20' },
  rate: { type: 'string', default: '300' },
  storeRate: { type: 'string', default: '100' }
} as const

const baselineMs = 5_000
const comparisonRounds = 10

const print = (line: string): void => {
  process.stdout.write(`${line}\n`)
}

function row(name: string, rounds: number, samples: readonly Sample[]): readonly string[] {
  const lost = samples.filter((sample) => sample.lost !== null)
  const times = samples.filter((sample) => sample.lost === null).map(({ ms }) => ms)
  const fresh = lost.filter(({ kept }) => !kept).length
  return [
    name,
    String(rounds),
    `${lost.length} / ${samples.length}`,
    `${fresh} new, ${lost.length - fresh} keep-alive`,
    ...[0.5, 0.99, 1].map((share) => quantile(times, share).toFixed(1))
  ]
}

async function inFolder<T>(work: (folder: string) => Promise<T>): Promise<T> {
  const folder = await mkdtemp(join(tmpdir(), 'handover-'))
  try {
    return await work(folder)
  } finally {
    removeTree(folder)
  }
}

async function storeRounds(hold: boolean, count: number, perSecond: number): Promise<Exclusive> {
  return await inFolder(async (folder) => {
    const port = await reservePort()
    const rig = await openRig(folder, 'store', storeChange(hold, port))
    const peer = new Peer(folder, port)
    const key = /key ([0-9a-f]{64})/.exec((await rig.view()).slots.a?.word?.status ?? '')?.[1]
    await peer.follow(key ?? '')
    peer.takeGap()
    const outcome = await exclusive(rig, { count, perSecond, hold })
    const { lockMs, pauseMs } = outcome
    const gap = peer.takeGap()
    print(
      `${hold ? 'proxy hold' : 'socket passed, 503 on kept connections'}: lock gap p50 ` +
        `${quantile(lockMs, 0.5).toFixed(0)} max ${quantile(lockMs, 1).toFixed(0)} ms, pause p50 ` +
        `${quantile(pauseMs, 0.5).toFixed(0)} max ${quantile(pauseMs, 1).toFixed(0)} ms, longest ` +
        `gap seen by a peer ${gap.toFixed(0)} ms (${peer.blocks} blocks)`
    )
    await peer.close()
    await rig.close()
    return outcome
  })
}

const { values } = readFlags({ options })
const [count, exclusiveCount] = [Number(values.count), Number(values.exclusive)]
const [rate, storeRate] = [Number(values.rate), Number(values.storeRate)]

const rows: (readonly string[])[] = []
const passed = await inFolder(async (folder) => {
  const rig = await openRig(folder, 'steady', { env: { LINGER_MS: String(2 * thinkMs) } })
  const baseline = await undisturbed(rig, baselineMs, rate)
  rows.push(row('no hand-over', 0, baseline.samples))
  await overlapped(rig, 2, rate)
  const before = countResources(rig)
  const over = await overlapped(rig, count - (count % 2), rate)
  rows.push(row('overlap, socket passed', over.rounds, over.samples))
  const after = countResources(rig)
  const back = await measureRollbacks(rig, Math.min(20, count))
  print(
    `warm rollback, SIGKILL to next response: p50 ${quantile(back, 0.5).toFixed(1)} ms, p99 ` +
      `${quantile(back, 0.99).toFixed(1)} ms (${back.length} times)`
  )
  const left = after.descriptors - before.descriptors + after.children - before.children
  print(`left over after ${over.rounds} hand-overs: ${left} descriptors and processes`)
  await rig.close()
  const lost = over.samples.filter((sample) => sample.lost !== null).length
  return lost === 0 && left <= 0
})
for (const hold of [false, true]) {
  if (exclusiveCount === 0) break
  const { samples, rounds } = await storeRounds(hold, exclusiveCount, storeRate)
  rows.push(row(`exclusive corestore, ${hold ? 'hold' : '503 + close'}`, rounds, samples))
}
const nginx = await inFolder(
  async (folder) => await nginxReload(folder, { count: comparisonRounds * 2, perSecond: rate })
)
if (nginx === null) print('nginx is not installed: not compared')
else rows.push(row('nginx -s reload', nginx.rounds, nginx.samples))
const plain = await plainRestart(comparisonRounds, rate)
rows.push(row('plain restart', plain.rounds, plain.samples))
const head = ['strategy', 'rounds', 'lost / requests', 'which', 'p50 ms', 'p99 ms', 'max ms']
print(table(head, rows))
process.exitCode = passed ? 0 : 1
