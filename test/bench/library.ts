import { execFile, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import createTestnet from '@hyperswarm/testnet'
import test from 'brittle'
import { readFlags } from '../support/flags.ts'
import { bare, bareProject } from '../support/library/bare.ts'
import { LoopbackPublisher } from '../support/library/loopback-publisher.ts'
import { publishVersion } from '../support/library/updater-helpers.ts'
import { repoRoot } from '../support/paths.ts'
import { cpuTicks, readIfPresent } from './release/processes.ts'

/**
 * Measures what an updater adds to the first ten seconds of an app that has Hyperswarm and Corestore.
 * It installs `pear-runtime-updater` from npm into `build/`, for comparison. `--bare` runs the apps on Bare.
 */
const { values } = readFlags({
  options: {
    runs: { type: 'string', default: '5' },
    node: { type: 'string' },
    bare: { type: 'boolean', default: false }
  }
})
const pearVersion = '3.0.3'
const target = { cpuSeconds: 0.5, megabytes: 25 }

interface Cost {
  readonly cpuSeconds: number
  readonly megabytes: number
  /** What the updater has learned from its peer. */
  readonly found: boolean
}

/** With the versions that Upswell pins, so that both updaters run on the same swarm and store. */
function installPear(): string {
  const folder = join(repoRoot, 'build', `pear-runtime-updater-${pearVersion}`)
  if (existsSync(join(folder, 'node_modules'))) return folder
  const { dependencies } = JSON.parse(readFileSync(join(repoRoot, 'package.json'), 'utf8')) as {
    dependencies: Record<string, string>
  }
  const pins = ['hyperswarm', 'corestore', 'hypercore', 'fs-native-extensions'].map(
    (name) => `${name}@${dependencies[name]}`
  )
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'package.json'), '{}')
  execFileSync('npm', ['install', `pear-runtime-updater@${pearVersion}`, ...pins], { cwd: folder })
  return folder
}

const swarmSource = (bootstrap: unknown): string =>
  `import DHT from 'hyperdht'
  import Hyperswarm from 'hyperswarm'
  const dht = new DHT({ bootstrap: ${JSON.stringify(bootstrap)}, host: '127.0.0.1', firewalled: false })
  const swarm = new Hyperswarm({ dht })`

/** An app that replicates one core, and runs `updater`, which defines `found()`. */
function appSource(bootstrap: unknown, store: string, updater: string): string {
  return `import Corestore from 'corestore'
    const store = new Corestore(${JSON.stringify(store)})
    ${swarmSource(bootstrap)}
    swarm.on('connection', (connection) => store.replicate(connection))
    const own = store.get({ name: 'own' })
    await own.ready()
    swarm.join(own.discoveryKey)
    ${updater}
    await new Promise((resolve) => setTimeout(resolve, ${Date.now() + 10_000} - Date.now()))
    console.log('measure')
    await new Promise((resolve) => setTimeout(resolve, 500))
    console.log(await found())
    if (globalThis.Bare) Bare.exit()
    else process.exit()`
}

/** Reads the cost from outside, which is the same for both runtimes. */
async function runApp(folder: string, source: string): Promise<Cost> {
  writeFileSync(join(folder, 'app.mjs'), source)
  const runtime = values.bare ? bare : (values.node ?? process.execPath)
  const app = spawn(runtime, ['app.mjs'], {
    cwd: folder,
    env: {},
    stdio: ['ignore', 'pipe', 'inherit']
  })
  const closed = once(app, 'close')
  const cost = { cpuSeconds: 0, megabytes: 0, found: false }
  for await (const line of createInterface(app.stdout)) {
    cost.found = line === 'true'
    if (line !== 'measure') continue
    const resident = /VmRSS:\s*(\d+)/.exec(readIfPresent(`/proc/${app.pid}/status`))?.[1]
    cost.cpuSeconds = cpuTicks(app.pid ?? 0).own / 100
    cost.megabytes = (Number(resident) * 1_024) / 1e6
  }
  await closed
  return cost
}

const median = (numbers: readonly number[]): number =>
  numbers.toSorted((a, b) => a - b)[numbers.length >> 1]!

const pearSeeder = (bootstrap: unknown, store: string): string =>
  `import Corestore from 'corestore'
  import Hyperdrive from 'hyperdrive'
  const drive = new Hyperdrive(new Corestore(${JSON.stringify(store)}))
  await drive.put('/package.json', '{ "version": "1.0.1" }')
  ${swarmSource(bootstrap)}
  swarm.on('connection', (connection) => drive.replicate(connection))
  await swarm.join(drive.discoveryKey).flushed()
  console.log(drive.id)`

test('what an updater adds to an app that is up to date', { timeout: 3_600_000 }, async (t) => {
  const [pear, project] = [
    installPear(),
    await bareProject(t, 'corestore', 'hyperdht', 'hyperswarm')
  ]
  const data = await t.tmp()
  const { bootstrap } = await createTestnet(3, t)
  const publisher = await LoopbackPublisher.create(t, bootstrap)
  await publishVersion(publisher, 1)
  writeFileSync(join(pear, 'seeder.mjs'), pearSeeder(bootstrap, join(data, 'drive')))
  const seeder = execFile(process.execPath, ['seeder.mjs'], { cwd: pear })
  t.teardown(() => void seeder.kill())
  const drive = await new Promise<string>((resolve) => seeder.stdout?.once('data', resolve))

  const options = (name: string): string =>
    `network: '${publisher.join}', folder: ${JSON.stringify(join(data, name))}, store, swarm`
  const none = 'const found = () => true'
  const updaters = {
    none: [project, none],
    openUpdater: [
      project,
      `import { openUpdater } from 'upswell/updater'
      const updater = await openUpdater({ ${options('updates')} })
      await updater.confirm()
      const found = async () => (await updater.check()).status === 'up-to-date'`
    ],
    subscribe: [
      project,
      `import { subscribe } from 'upswell'
      const subscription = subscribe({ ${options('subscription')} })
      const found = () => subscription.releases().length > 0`
    ],
    noneBesidePear: [pear, none],
    'pear-runtime-updater': [
      pear,
      `import Updater from 'pear-runtime-updater'
      const updater = new Updater({ dir: ${JSON.stringify(data)}, upgrade: 'pear://${drive.trim()}',
        name: 'app', version: '1.0.1', bundled: true, store })
      await updater.ready()
      swarm.join(updater.drive.core.discoveryKey, { server: false })
      const found = () => updater.drive.core.length > 0`
    ]
  } as const
  const costs = new Map(Object.keys(updaters).map((name) => [name, [] as Cost[]]))
  // The first round installs the release, and is not counted.
  for (let round = 0; round <= Number(values.runs); round++) {
    for (const [name, [folder, updater]] of Object.entries(updaters)) {
      const cost = await runApp(folder, appSource(bootstrap, join(data, `${name}-store`), updater))
      if (round > 0) costs.get(name)!.push(cost)
    }
  }
  for (const [name, without] of [
    ['openUpdater', 'none'],
    ['subscribe', 'none'],
    ['pear-runtime-updater', 'noneBesidePear']
  ] as const) {
    const [cpuSeconds = 0, megabytes = 0] = (['cpuSeconds', 'megabytes'] as const).map((key) => {
      const of = (variant: string): number => median(costs.get(variant)!.map((cost) => cost[key]))
      return of(name) - of(without)
    })
    const figures = `${name} adds ${cpuSeconds.toFixed(2)} s of CPU time and ${megabytes.toFixed(1)} MB`
    t.ok(
      costs.get(name)!.every(({ found }) => found),
      `${name} has heard from its peer`
    )
    if (without !== 'none') t.comment(figures)
    else t.ok(cpuSeconds <= target.cpuSeconds && megabytes <= target.megabytes, figures)
  }
})
