/** Creates a private network of a given age, and measures the real programs in a copy of it. */
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { KIB } from '../../../lib/core/base/units.ts'
import { arrivalMs } from '../../../lib/core/evidence/membership/membership-store.ts'
import { run } from '../delta/run-command.ts'
import { familyOf, familyTicks, readIfPresent } from '../release/processes.ts'
import { addStatements, writeDeparted } from './history.ts'
import { loopbackBytes, offline, passphrase, signing, type Lab, type Server } from './lab.ts'

export interface Age {
  readonly releases: number
  /** How many of them are published by the real command, with new files. */
  readonly real: number
  readonly departed: number
  readonly revoked: number
}

export type Figures = Map<string, number>

/** The version of the last release in the history. */
const inService = '1.0.0'
/** The CPU time of a start includes this much of what follows it. */
const settleMs = 10_000

export async function createNetwork(lab: Lab, age: Age): Promise<void> {
  mkdirSync(lab.folder, { recursive: true })
  writeFileSync(lab.path('passphrase'), `${passphrase}\n`)
  await lab.publish(
    `init --name bench --solo --private --slots 65535 --memory 64MiB ${offline} ${signing}`
  )
  const release = async (version: string, flags: string): Promise<void> => {
    lab.writeApp(version)
    await lab.publish(`release site --plan fast --nodes 2 --no-patches ${flags} ${signing}`)
  }
  await release('0.0.0', '--alone')
  await addStatements(lab, age.releases - age.real - 1, age.revoked)
  await inheritStatements(lab, 'seeder')
  await lab.startSeeder()
  for (let number = 1; number < age.real; number++)
    await release(number === age.real - 1 ? inService : `0.${number}.0`, `--seeds 1 ${lab.network}`)
  await lab.close()
  await addStatements(lab, 1, 0)
  await inheritStatements(lab, 'seeder')
  await inheritStatements(lab, 'old')
  await writeDeparted(lab, lab.path('departed'), age.departed)
}

/** Gives a node the statements that it would hold had it followed the network from the start. */
async function inheritStatements(lab: Lab, home: string): Promise<void> {
  mkdirSync(lab.path(home), { recursive: true, mode: 0o700 })
  await run('cp', ['-a', lab.path('publisher/trusted'), lab.path(home)])
}

/** Throws if a server does not install, or if the rollout or the rollback does not complete. */
export async function measure(
  lab: Lab,
  { isTimed, oldBin }: { readonly isTimed: boolean; readonly oldBin: string | undefined }
): Promise<Figures> {
  const figures: Figures = new Map()
  const pause = (ms: number): Promise<void> => sleep(isTimed ? ms : 0)
  await run('cp', [lab.path('departed'), lab.path('seeder/evidence')])
  await lab.startSeeder()
  await pause(arrivalMs)
  await lab.untilServing(lab.startServer('old', 1), inService)
  await untilSettled(lab, 1)

  await lab.stop('old')
  const old = lab.startServer('old', 1)
  await lab.untilServing(old, inService)
  await pause(settleMs)
  figures.set('restart, CPU s', familyTicks(old.pid) / 100)
  figures.set('idle node, memory MB', memoryOf(old) / 1e6)

  const before = loopbackBytes()
  const added = lab.startServer('new', 2)
  await lab.untilServing(added, inService)
  await pause(settleMs)
  figures.set('new server, CPU s', familyTicks(added.pid) / 100)
  figures.set('new server, traffic MB', (loopbackBytes() - before) / 1e6)
  figures.set('new server, memory MB', memoryOf(added) / 1e6)

  await untilSettled(lab, 2)
  const status = await lab.publish(`status ${lab.network}`)
  figures.set('status, CPU s', status.cpuS).set('status, traffic MB', status.bytes / 1e6)

  const servers = [
    old,
    added,
    ...(oldBin === undefined ? [] : [lab.startServer('older', 3, oldBin)])
  ]
  for (const server of servers) await lab.untilServing(server, inService)
  await releaseFromCi(lab, figures)
  for (const server of servers) await lab.untilServing(server, '2.0.0')
  const rollback = await lab.publish(`rollback --wait --timeout 10m ${lab.network} ${signing}`)
  for (const server of servers) await lab.untilServing(server, inService)
  figures.set('rollback, CPU s', rollback.cpuS)

  await lab.close()
  for (const [name, home] of Object.entries(homes))
    figures.set(`home of ${name}, MB`, (await lab.sizeOf(home)) / 1e6)
  return figures
}

async function untilSettled(lab: Lab, servers: number): Promise<void> {
  await lab.until('the end of the rollout', async () => {
    const { output } = await lab.publish(`status ${lab.network}`)
    return /^rollout .* complete/m.test(output) && output.includes(`${servers} running`)
  })
}

const homes = {
  'an old server': 'old',
  'a new server': 'new',
  'the seeder': 'seeder',
  'the publisher': 'publisher'
}

/** The steps of the manual's CI job. */
async function releaseFromCi(lab: Lab, figures: Figures): Promise<void> {
  await lab.publish('keys export --label me -o ci.key')
  const network = /\w{52}@\d+:\w{52}/.exec((await lab.publish('trust show')).output)?.[0]
  lab.writeApp('2.0.0')
  const steps = [
    await lab.publish('keys import ci.key', 'ci'),
    await lab.publish(`join ${network} ${lab.network}`, 'ci'),
    await lab.publish(
      `release site --plan fast --wait --timeout 10m ${lab.network} ${signing}`,
      'ci'
    )
  ]
  figures.set(
    'CI job, CPU s',
    steps.reduce((sum, { cpuS }) => sum + cpuS, 0)
  )
  figures.set('CI job, traffic MB', steps.reduce((sum, { bytes }) => sum + bytes, 0) / 1e6)
}

/** The memory that the launcher, the daemon and the app do not share with other processes. */
function memoryOf({ pid }: Server): number {
  const kibs = familyOf(pid).map((member) =>
    Number(/RssAnon:\s*(\d+)/.exec(readIfPresent(`/proc/${member}/status`))?.[1] ?? 0)
  )
  return kibs.reduce((sum, kib) => sum + kib * KIB, 0)
}

export function countStatements(lab: Lab, home: string): number {
  return readdirSync(lab.path(`${home}/trusted`)).length
}
