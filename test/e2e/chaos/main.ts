// Replays histories of the seeded test on real daemons. With one of `scheduleFlags`, it instead takes
// five nodes through ten releases, with the accidents that histories lack.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import createTestnet from '@hyperswarm/testnet'
import pLimit from 'p-limit'
import { describeHistory } from '../../support/histories/history.ts'
import { readFlags } from '../../support/flags.ts'
import { matrixFlags, runMatrix, select, usageError, type CaseContext } from '../install/matrix.ts'
import { CommandError } from '../install/shell.ts'
import { canBuildNetworks } from '../network/namespaces.ts'
import { Fleet } from './fleet.ts'
import { defaultHistories, historyNamed } from './histories.ts'
import { Violation } from './invariants.ts'
import { Network, routerAddress } from './network.ts'
import { Publisher } from './publisher.ts'
import { replay } from './replay.ts'
import { runScenario } from './scenario.ts'
import { accidentKinds, createSchedule, describeRound, faults } from './schedule.ts'

const scheduleFlags = ['seed', 'releases', 'accidents', 'faults', 'quick', 'rendezvous']
const { values: flags, tokens } = readFlags({
  tokens: true,
  options: {
    histories: { type: 'string', default: defaultHistories.join() },
    seed: { type: 'string', default: '1' },
    releases: { type: 'string', default: '10' },
    accidents: { type: 'string', default: accidentKinds.join() },
    faults: { type: 'string', default: faults.join() },
    quick: { type: 'boolean', default: false },
    rendezvous: { type: 'boolean', default: false },
    'dry-run': { type: 'boolean', default: false },
    ...matrixFlags
  }
})
const given = new Set<string>(tokens.map((token) => (token.kind === 'option' ? token.name : '')))
const usesSchedule = scheduleFlags.some((name) => given.has(name))
if (usesSchedule && given.has('histories'))
  usageError(`--histories excludes --${scheduleFlags.join(', --')}`)
if (!/^(twenty|\d{1,9})(,(twenty|\d{1,9}))*$/.test(flags.histories))
  usageError('--histories must list seeds or "twenty"')
if (!/^[1-9]\d*$/.test(flags.concurrency)) usageError('--concurrency must be a positive integer')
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
/** Set in the process that runs one case. */
const caseName = process.env['UPSWELL_CHAOS_CASE'] ?? ''
const history = usesSchedule || caseName === '' ? null : historyNamed(caseName)
const limitMs = ((history?.steps ?? schedule).length + 1) * 240_000
const interrupted = new AbortController()

/** Runs this script again in new namespaces: it has no link to the host, and no process outlives it. */
async function runIsolated(name: string): Promise<boolean> {
  if (interrupted.signal.aborted) return false
  if (!canBuildNetworks) usageError('this test needs root, util-linux, iproute2 and nftables')
  const namespaces = ['--net', '--pid', '--fork', '--mount-proc', '--kill-child']
  // The shell is process 1, and reaps orphans.
  const command = ['sh', '-c', '"$@"; exit $?', 'sh', ...process.argv]
  const child = spawn('unshare', [...namespaces, ...command], {
    stdio: 'inherit',
    env: { ...process.env, UPSWELL_CHAOS_CASE: name }
  })
  interrupted.signal.addEventListener('abort', () => child.kill('SIGKILL'))
  await once(child, 'exit')
  return child.exitCode === 0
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
    const scenario =
      history === null
        ? runScenario(fleet, schedule, flags.rendezvous ? rendezvous : [])
        : replay(fleet, history)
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

function describe(name: string): string {
  return usesSchedule ? schedule.map(describeRound).join('\n') : describeHistory(historyNamed(name))
}

if (caseName !== '' && Object.keys(networkInterfaces()).length === 0) {
  const name = `${usesSchedule ? 'seed' : 'history'}-${caseName}`
  await runMatrix([{ name, run }], flags)
} else {
  for (const name of ['SIGINT', 'SIGTERM']) process.on(name, () => interrupted.abort())
  const names = usesSchedule ? [flags.seed] : flags.histories.split(',')
  const results = await pLimit(Number(flags.concurrency)).map(names, async (name) => {
    process.stdout.write(`${describe(name)}\n`)
    return flags['dry-run'] || (await runIsolated(name))
  })
  const failed = names.filter((_, index) => !results[index])
  if (failed.length > 0 && !usesSchedule)
    process.stdout.write(`to repeat the failures: --histories ${failed.join()}\n`)
  process.exitCode = failed.length === 0 ? 0 : 1
}
