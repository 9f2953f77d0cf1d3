// Takes five real nodes through ten releases under writes, with accidents from a seeded schedule.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import createTestnet from '@hyperswarm/testnet'
import { readFlags } from '../../support/flags.ts'
import { runMatrix, select, usageError, type CaseContext } from '../install/matrix.ts'
import { CommandError } from '../install/shell.ts'
import { canBuildNetworks } from '../network/namespaces.ts'
import { Fleet } from './fleet.ts'
import { Violation } from './invariants.ts'
import { Network, routerAddress } from './network.ts'
import { Publisher } from './publisher.ts'
import { runScenario } from './scenario.ts'
import { accidentKinds, createSchedule, describeRound, faults } from './schedule.ts'

const { values: flags } = readFlags({
  options: {
    seed: { type: 'string', default: '1' },
    releases: { type: 'string', default: '10' },
    accidents: { type: 'string', default: accidentKinds.join() },
    faults: { type: 'string', default: faults.join() },
    quick: { type: 'boolean', default: false },
    rendezvous: { type: 'boolean', default: false },
    'dry-run': { type: 'boolean', default: false },
    keep: { type: 'boolean', default: false }
  }
})
if (!/^\d{1,10}$/.test(flags.seed)) usageError('--seed must be a whole number')
if (!/^[1-9]\d?$/.test(flags.releases)) usageError('--releases must be from 1 to 99')
const choose = <T extends string>(list: string, known: readonly T[]): readonly T[] =>
  list === 'none' ? [] : (select(list, known) as readonly T[])
const schedule = createSchedule({
  seed: flags.seed,
  releases: Number(flags.releases),
  kinds: choose(flags.accidents, accidentKinds),
  faults: choose(flags.faults, faults)
})
const limitMs = (schedule.length + 1) * 240_000

/** Runs this script again in new namespaces: it has no link to the host, and no process outlives it. */
async function runIsolated(): Promise<void> {
  if (!canBuildNetworks) usageError('this test needs root, util-linux, iproute2 and nftables')
  const namespaces = ['--net', '--pid', '--fork', '--mount-proc', '--kill-child']
  // The shell is process 1, and reaps orphans.
  const command = ['sh', '-c', '"$@"; exit $?', 'sh', ...process.argv]
  const child = spawn('unshare', [...namespaces, ...command], {
    stdio: 'inherit',
    env: { ...process.env, UPSWELL_CHAOS_ISOLATED: '1' }
  })
  for (const name of ['SIGINT', 'SIGTERM']) process.on(name, () => child.kill('SIGKILL'))
  await once(child, 'exit')
  process.exitCode = child.exitCode ?? 1
}

async function run({ folder, signal: interrupt, log }: CaseContext): Promise<void> {
  const end = new AbortController()
  const signal = AbortSignal.any([interrupt, end.signal])
  const timer = setTimeout(() => end.abort(), limitMs)
  const network = new Network(folder, signal)
  const testnet = await createTestnet(flags.rendezvous ? 0 : 3, { host: routerAddress })
  const dht = testnet.bootstrap.map(({ host, port }) => `${host}:${port}`).join()
  // The first node is the second machine.
  const bootstrap = flags.rendezvous ? '10.0.1.2:49900' : dht
  const rendezvous = ['--rendezvous', '--bootstrap', 'none', '--port', '49900']
  const publisher = new Publisher(
    await network.addMachine('publisher'),
    ['--bootstrap', bootstrap],
    flags.quick
  )
  const fleet = new Fleet({ network, publisher, signal, log })
  try {
    const scenario = runScenario(fleet, schedule, flags.rendezvous ? rendezvous : [])
    await Promise.race([scenario, fleet.monitor()])
  } catch (error) {
    for (const node of fleet.all) log(node.describe())
    if (end.signal.aborted)
      throw new Violation('convergence', `not done after ${limitMs / 60_000} min`)
    throw error instanceof CommandError ? new Violation('remedy', error.message) : error
  } finally {
    clearTimeout(timer)
    end.abort()
    const stopped = fleet.all.map(async ({ machine, status, load }) => {
      writeFileSync(machine.path('status.json'), JSON.stringify(status, null, 2))
      await load?.stop()
      writeFileSync(
        join(machine.shell.folder, 'failed-requests.log'),
        load?.failures.join('\n') ?? ''
      )
    })
    await Promise.all([network.close(), testnet.destroy(), ...stopped])
  }
}

const isIsolated =
  process.env['UPSWELL_CHAOS_ISOLATED'] === '1' && Object.keys(networkInterfaces()).length === 0
if (isIsolated) {
  await runMatrix([{ name: `seed-${flags.seed}`, run }], { concurrency: '1', keep: flags.keep })
} else {
  for (const round of schedule) process.stdout.write(`${describeRound(round)}\n`)
  if (!flags['dry-run']) await runIsolated()
}
