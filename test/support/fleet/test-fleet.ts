/** Starts and inspects fleets of real nodes on a local DHT. */
import type { TestContext } from 'brittle'
import createTestnet from '@hyperswarm/testnet'
import type { ChildProcess } from 'node:child_process'
import { cp, mkdir, mkdtemp, readdir, readFile, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Ceremony } from '../../demo/ceremony.ts'
import { Fleet, type Member } from '../../demo/fleet.ts'
import {
  environment,
  killAll,
  run,
  start,
  stop,
  stopAll,
  type Ended
} from '../../demo/processes.ts'
import type { Shipped } from '../../demo/releases.ts'
import { publishInProcess } from './in-process-publisher.ts'
import { repoRoot } from '../paths.ts'
import { cacheDerivedKeys } from '../key-cache.ts'
import { removeTree } from '../remove-tree.ts'
import { waitFor } from '../wait.ts'
import { killProcesses } from '../daemon/running-node.ts'

/** The `small` plan with timings shortened for tests. */
export const plan = {
  policy: 1,
  plan: 'small',
  prefetch: '1s',
  shadow: { policy: 'off' },
  gate: { checkpoints: ['1s', '2s', '4s', '30s', '60s'], settle: '1s', windowsOpen: '1s' },
  deadlines: { download: '60s', migrate: '10s', start: '20s', shadow: '10s' },
  undoSpread: '1s'
}

/**
 * For a release that is meant to fail. Under `plan`, a node reports success after two seconds,
 * which can be before it has seen the failure, and a halt that takes four seconds becomes a stall.
 */
export const failingPlan = {
  ...plan,
  gate: { ...plan.gate, checkpoints: ['1s', '30s', '40s', '50s', '60s'] }
}

/** The fixture server, which responds with its version label. */
const app = join(repoRoot, 'fixtures', 'apps', 'good')

/** Three signers and a fleet of local nodes. */
export interface TestFleet {
  readonly root: string
  readonly bootstrap: string
  readonly ceremony: Ceremony
  readonly fleet: Fleet
}

/** A temporary folder, a local DHT and a fleet factory. */
export interface FleetEnvironment {
  readonly root: string
  readonly bootstrap: string
  readonly layFleet: (inviteFile: string) => Promise<Fleet>
}

/** Creates an environment that is cleaned up even if the test fails or times out. */
export async function createFleetEnvironment(
  t: TestContext,
  nodes: number
): Promise<FleetEnvironment> {
  const root = await mkdtemp(join(tmpdir(), 'upswell-e2e-'))
  const testnet = await createTestnet(6)
  const keepFiles = process.env['UPSWELL_KEEP'] !== undefined
  const cleanUp = (): void => {
    killAll()
    for (let index = 0; index < nodes; index++) killProcesses(join(root, `node-${index}`))
    if (!keepFiles) removeTree(root)
  }
  // brittle exits without running teardowns when a test throws or times out.
  process.once('exit', cleanUp)
  let fleet: Fleet | null = null
  t.teardown(
    async () => {
      await fleet?.stop()
      await stopAll()
      process.off('exit', cleanUp)
      cleanUp()
      await testnet.destroy()
    },
    { order: 9 }
  )
  const bootstrap = testnet.bootstrap.map(({ host, port }) => `${host}:${port}`).join(',')
  const layFleet = async (inviteFile: string): Promise<Fleet> => {
    fleet = await Fleet.prepare({ root, nodes, inviteFile, bootstrap })
    return fleet
  }
  return { root, bootstrap, layFleet }
}

/** Creates a network and `nodes` stopped nodes. `invite` holds extra flags for the invite. */
export async function createTestFleet(
  t: TestContext,
  nodes: number,
  invite: readonly string[] = []
): Promise<TestFleet> {
  const { root, bootstrap, layFleet } = await createFleetEnvironment(t, nodes)
  cacheDerivedKeys()
  const ceremony = await Ceremony.create(root, bootstrap, publishInProcess)
  await ceremony.invite(nodes, invite)
  return { root, bootstrap, ceremony, fleet: await layFleet(ceremony.inviteFile) }
}

/** Writes a release folder for one version of the app. */
export async function writeAppRelease(
  testbed: Pick<TestFleet, 'root'>,
  label: string,
  overrides: object = {}
): Promise<Shipped> {
  const folder = join(testbed.root, 'releases', label)
  await mkdir(folder, { recursive: true })
  await cp(join(app, 'server.js'), join(folder, 'server.js'))
  const fixture = JSON.parse(await readFile(join(app, 'ota.json'), 'utf8')) as {
    readonly health: object
    readonly handover: object
  }
  const otaJson = {
    ...fixture,
    version: label,
    start: ['node', 'server.js', '${PORT}', label],
    startTimeout: 30,
    health: { ...fixture.health, interval: 2, badFor: 20 },
    handover: { ...fixture.handover, linger: 1.5, drainMax: 10 },
    ...overrides
  }
  await writeFile(join(folder, 'ota.json'), JSON.stringify(otaJson))
  return { label, folder }
}

/** Starts `ota-publish seed`. */
export function seed({ ceremony }: TestFleet, home = ceremony.publisher.home): ChildProcess {
  return start('ota-publish', ['seed', ...ceremony.network], {
    cwd: home,
    logFile: join(home, 'seed.log'),
    env: environment({ home, passphrase: '' })
  })
}

/** Publishes the first release, waits for `members` to install it, then stops seeding. */
export async function installFirst(
  testbed: TestFleet,
  shipped: Shipped,
  members: readonly Member[] = testbed.fleet.members
): Promise<string> {
  const release = await testbed.ceremony.release(shipped, { plan, seeds: 0 })
  const seeder = seed(testbed)
  for (const member of members) testbed.fleet.start(member)
  await until(testbed.fleet, 'first install', () => members.every(isSettled(shipped)), 120_000)
  await stop(seeder, 8_000)
  return release
}

/** Polls the fleet until `reached` is true. On timeout, throws with statuses and logs. */
export async function until(
  fleet: Fleet,
  description: string,
  reached: () => boolean | Promise<boolean>,
  timeoutMs = 120_000
): Promise<void> {
  const poll = async (): Promise<boolean> => {
    await fleet.refresh()
    return await reached()
  }
  const details = async (): Promise<string> =>
    [summary(fleet), ...(await Promise.all(fleet.members.map(logTail)))].join('\n')
  await waitFor(description, poll, { timeoutMs, everyMs: 500, details })
}

export function runs({ label }: Pick<Shipped, 'label'>): (member: Member) => boolean {
  return ({ status }) => status?.running?.label === label
}

/** Matches a node that runs this version with no upgrade in progress. */
export function isSettled(shipped: Pick<Shipped, 'label'>): (member: Member) => boolean {
  return (member) => runs(shipped)(member) && member.status?.state === 'idle'
}

export function phaseOf({ status }: Member, release: string): string {
  return status?.rollout?.release === release ? status.rollout.phase : ''
}

/** Events of a node's log with this name. */
export async function loggedEvents(
  { home }: Member,
  name: string
): Promise<readonly Readonly<Record<string, unknown>>[]> {
  const text = await readFile(join(home, 'node.log'), 'utf8')
  const completeLines = text.split('\n').slice(0, -1)
  return completeLines
    .filter((line) => line.startsWith('{"ts"'))
    .map((line) => JSON.parse(line) as Record<string, unknown>)
    .filter(({ event }) => event === name)
}

/** Runs an `ota-node` command against a node. */
export async function runNodeCommand({ home }: Member, ...args: readonly string[]): Promise<Ended> {
  return await run('ota-node', [...args, '--home', home], { cwd: home })
}

/** Lists the files in a node's `run/` folder that start with `prefix`. */
export async function runFiles({ home }: Member, prefix: string): Promise<readonly string[]> {
  return (await readdir(join(home, 'run'))).filter((name) => name.startsWith(prefix))
}

/** The last lines of a node's log, for failure messages. */
async function logTail({ index, home }: Member): Promise<string> {
  const log = await readFile(join(home, 'node.log'), 'utf8').catch(() => '')
  const lines = log.trim().split('\n').slice(-12)
  return lines.map((line) => `  ${index}: ${line.slice(0, 240)}`).join('\n')
}

function summary({ members }: Fleet): string {
  const lines = members.map(({ index, status }) => {
    const rollout = status?.rollout
    const activity = `${status?.state ?? 'down'}, ${rollout?.label ?? ''} ${rollout?.phase ?? ''}`
    const quarantined = status?.quarantine.map(({ code, why }) => `${why} ${code}`).join() ?? ''
    return `${index}: ${status?.running?.label ?? 'nothing'} (${activity}) ${quarantined}`
  })
  return lines.join('; ')
}
