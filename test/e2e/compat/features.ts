/** What b684761 added: `release`, canary analysis, data releases, the updater and the publish API. */
import * as fs from 'node:fs'
import { join } from 'node:path'
import type * as PublishApi from '../../../lib/publisher/api/index.ts'
import type * as UpdaterApi from '../../../lib/library/updater/index.ts'
import { Observations, type Contract } from '../../support/compat/contract.ts'
import { current, load, repository, type Build, type Release } from './builds.ts'
import type { Archive } from './homes.ts'
import { observeStoredFiles, observeTraffic } from './observe.ts'
import { methodsOf } from './surface.ts'
import { at, jsonLines, LOOPBACK, type Workspace } from './workspace.ts'

export function featureArchive({ fixtures }: Release): Archive {
  return {
    name: `${fixtures}feature-homes.json.br`,
    included: /^(?:node|site|updates|publisher|network|app\.invite)(?:\/|$)/
  }
}

/** An analysis lasts until the second checkpoint, so it is still running when the scenario ends. */
const slowPlan = {
  policy: 1,
  plan: 'small',
  prefetch: '1s',
  shadow: { policy: 'off' },
  gate: {
    checkpoints: ['1s', '10m', '15m', '20m', '30m'],
    settle: '1s',
    windowsOpen: '1s',
    metrics: [{ name: 'errors', kind: 'rate', margin: 10, bad: 'up', denMin: 20 }]
  }
}

/** Writes version `n` of a web app to `web`. */
export function writeWebApp(w: Workspace, n: number, overrides: object = {}): void {
  fs.cpSync(join(repository, 'fixtures', 'apps', 'measured'), w.path('web'), { recursive: true })
  const manifest = {
    ota: 1,
    name: 'web',
    version: `web-${n}`,
    start: ['node', 'server.cjs', '${PORT}', `web-${n}`, '0', '0', '0'],
    startTimeout: 60,
    listen: [{ name: 'http', default: '127.0.0.1:0' }],
    health: { probe: { http: 'http:/healthz' }, interval: 0.2 },
    handover: { class: 'overlap', proxy: 'bytes', warm: 0.5, observe: 0.5, linger: 0.2 },
    state: { class: 'none' },
    shadow: { policy: 'off' },
    network: { policy: 'off' },
    ...overrides
  }
  fs.writeFileSync(w.path('web/ota.json'), JSON.stringify(manifest))
}

/** Writes version `n` of a data release to `<name>-files`. */
export function writeData(w: Workspace, name: string, n: number): void {
  fs.mkdirSync(w.path(`${name}-files`), { recursive: true })
  fs.writeFileSync(w.path(`${name}-files/index.html`), `${name}-${n}`)
  const validate = { run: ['grep', '-q', name, 'index.html'] }
  const manifest = { ota: 1, name, version: `${name}-${n}`, validate }
  fs.writeFileSync(w.path(`${name}-files/ota.json`), JSON.stringify(manifest))
}

export async function sendRequests(w: Workspace, home: string, count: number): Promise<void> {
  for (let i = 0; i < count; i++) await w.app(home, '/')
}

/**
 * Leaves a node and an updater in the middle of an analysis,
 * and a node that serves the second of two data releases.
 */
export async function runFeatures(w: Workspace, build: Build): Promise<void> {
  fs.writeFileSync(w.path('slow.json'), JSON.stringify(slowPlan))
  await Promise.all([runNodes(w, build), runUpdater(w, build)])
  observeStoredFiles(w, /^(?:node|site|updates|publisher)\//)
  observeTraffic(w)
}

async function runNodes(w: Workspace, build: Build): Promise<void> {
  await w.init(build)
  writeWebApp(w, 1)
  await releaseFolder(w, build, '@web --plan @slow.json')
  writeData(w, 'site', 1)
  await releaseFolder(w, build, '@site-files --channel site --plan fast')
  const seeder = await (await createPublisher(w, build, 'publisher')).seed()
  try {
    w.seen.add('seeder', { address: seeder.address, trees: seeder.trees }, 'fields')
    w.seen.addNames('seeder methods', methodsOf(seeder))
    await startNodes(w, build, ['--peers', seeder.address])
    await upgradeNodes(w, build)
    await queryFleet(w, build, `${LOOPBACK} --peers ${seeder.address}`)
  } finally {
    await seeder.close()
  }
  await Promise.all([w.stop('node'), w.stop('site')])
}

/** The updater has a network of its own, so that it does not take turns with the nodes. */
async function runUpdater(w: Workspace, build: Build): Promise<void> {
  const home = '--home @app-publisher'
  await w.publish(build, `keys new --label signer --memory 64MiB -o @app.card ${home} +key`)
  await w.publish(build, `init --name app --solo --key signer ${home} +key`)
  await w.publish(build, `invite --slots 1 -o @app.invite ${home} +key`)
  const joined = await w.publish(build, `join ${home}`)
  fs.writeFileSync(w.path('network'), String(at(joined, '0.data.join')))
  const publisher = await createPublisher(w, build, 'app-publisher')
  w.seen.addNames('publisher methods', methodsOf(publisher))
  await publishApp(w, publisher, 1)
  const seeder = await publisher.seed()
  try {
    await upgradeUpdater(w, build, { publisher, peers: [seeder.address] })
  } finally {
    await seeder.close()
  }
}

async function createPublisher(
  w: Workspace,
  build: Build,
  home: string
): Promise<PublishApi.Publisher> {
  const api = await load<typeof PublishApi>(build, 'publish/api/index')
  return api.createPublisher({
    home: w.path(home),
    network: { bootstrap: [], host: '127.0.0.1' },
    onEvent: (event) => w.seen.add('publisher event', event, 'fields')
  })
}

async function releaseFolder(w: Workspace, build: Build, flags: string): Promise<void> {
  await w.publish(build, `release ${flags} --nodes 1 --alone +key`)
}

async function publishApp(w: Workspace, publisher: PublishApi.Publisher, n: number): Promise<void> {
  writeData(w, 'app', n)
  const pack = await publisher.pack(w.path('app-files'))
  const plan = w.path('slow.json')
  const request = await publisher.propose(pack, { nodes: 1, plan })
  const signature = await publisher.sign(request, { passphrase: w.read('passphrase').trim() })
  const publication = await publisher.commit(request, [signature])
  w.seen.add('publisher results', { pack, request, signature, publication }, 'fields')
}

async function startNodes(w: Workspace, build: Build, flags: readonly string[]): Promise<void> {
  await w.node(build, 'join @fleet.invite --slot 0')
  // Without a slot, so that the other node never waits for it.
  const network = String(at(await w.publish(build, 'join'), '0.data.join'))
  await w.node(build, `join ${network} --home @site`)
  await startBoth(w, build, flags)
  await w.settled('node', { 'running.label': 'web-1' })
  await w.settled('site', { 'running.label': 'site-1' })
}

async function startBoth(w: Workspace, { root }: Build, flags: readonly string[]): Promise<void> {
  const site = [...flags, '--channel', 'site']
  await Promise.all([w.start(root, 'node', flags), w.start(root, 'site', site)])
}

async function upgradeNodes(w: Workspace, build: Build): Promise<void> {
  await sendRequests(w, 'node', 300)
  writeWebApp(w, 2)
  await releaseFolder(w, build, '@web --plan @slow.json')
  writeData(w, 'site', 2)
  await releaseFolder(w, build, '@site-files --channel staging --plan fast')
  await w.publish(build, 'promote staging --to site --plan fast --nodes 1 --alone +key')
  await w.settled('site', { 'next.label': 'site-2', state: 'waiting' })
  await w.node(build, 'apply --now --home @site')
  await w.settled('site', { 'running.label': 'site-2' })
  await w.settled('node', { 'running.label': 'web-2', 'analysis.state': 'measuring' })
  await sendRequests(w, 'node', 40)
  await w.settled('node', { 'analysis.new.requests': 40 })
}

async function openUpdater(
  w: Workspace,
  build: Build,
  options: Partial<UpdaterApi.UpdaterOptions>
): Promise<UpdaterApi.Updater> {
  const api = await load<typeof UpdaterApi>(build, 'updater/index')
  return await api.openUpdater({
    ...libraryOptions(w, 'updates'),
    invite: w.read('app.invite'),
    slot: 0,
    ...options
  })
}

function libraryOptions(w: Workspace, folder: string): UpdaterApi.CheckOptions {
  const network = w.read('network')
  return { network, folder: w.path(folder), bootstrap: [], host: '127.0.0.1' }
}

async function upgradeUpdater(
  w: Workspace,
  build: Build,
  { publisher, peers }: { publisher: PublishApi.Publisher; peers: string[] }
): Promise<void> {
  const updater = await openUpdater(w, build, { peers })
  try {
    updater.on('update', (event) => w.seen.add('updater event', event))
    w.seen.addNames('updater methods', methodsOf(updater))
    await confirmAndMeasure(w, updater)
    await publishApp(w, publisher, 2)
    await w.until('app-2 is staged', () => updater.next?.label === 'app-2')
    w.seen.add('updater staged', JSON.parse(w.read('updates/state.json')))
    await updater.apply()
    await confirmAndMeasure(w, updater)
    w.seen.add('updater', { current: updater.current, next: updater.next })
  } finally {
    await updater.close()
  }
  const { check } = await load<typeof UpdaterApi>(build, 'updater/index')
  w.seen.add('check', await check({ ...libraryOptions(w, 'checked'), peers }), 'fields')
}

async function confirmAndMeasure(w: Workspace, updater: UpdaterApi.Updater): Promise<void> {
  await updater.confirm()
  for (let i = 0; i < 200; i++) updater.metric('errors', 0)
  await w.until('the readings are analysed', () =>
    historyOf(w).includes(String(updater.current.id))
  )
}

function attemptOf(w: Workspace): unknown[] {
  const stored: unknown = JSON.parse(w.read('updates/network/analysis.json'))
  return ['release', 'previous', 'analysis.state'].map((field) => at(stored, `attempt.${field}`))
}

function historyOf(w: Workspace): string {
  const name = 'updates/network/analysis.json'
  if (!fs.existsSync(w.path(name))) return ''
  return JSON.stringify(at(JSON.parse(w.read(name)), 'history'))
}

/** A node's rates and its invite's labels reach an observer separately. */
function isComplete(fleet: unknown): boolean {
  const nodes = JSON.stringify(at(fleet, 'nodes'))
  return ['"web-2"', '"site":"test"', '"p50Ms"'].every((text) => nodes.includes(text))
}

async function queryFleet(w: Workspace, build: Build, online: string): Promise<void> {
  for (const command of ['status', 'why', 'logs', 'history', 'status --home @site'])
    await w.node(build, command)
  const metrics = JSON.stringify(await w.node(build, 'metrics'))
  w.seen.addNames('metrics', metrics.match(/(?<=# TYPE )\w+ \w+|\b\w+(?==\\")/g) ?? [])
  await w.until('`nodes` has the status and the invite', async () =>
    isComplete(at((await w.publish(build, `nodes ${online}`)).at(-1), 'data'))
  )
  await w.whileServing(build, `dashboard --listen 127.0.0.1:0 ${online}`, async (output) => {
    await w.until('the dashboard listens', () => jsonLines(output()).length > 0)
    const url = String(at(jsonLines(output()), '0.data.url'))
    const get = async (path: string): Promise<string> => (await fetch(new URL(path, url))).text()
    // These need each node's gossip, which can follow its status. Early releases lack them.
    const lateFields =
      build === current ? [/"inService":\{/, /"awaited":"/, /"adoption":\{[^}]*\[\[/] : []
    let fleet = ''
    await w.until('it lists the node and both rollouts in full', async () => {
      fleet = await get('/api/fleet')
      return isComplete(JSON.parse(fleet)) && lateFields.every((field) => field.test(fleet))
    })
    w.seen.add('GET /api/fleet', JSON.parse(fleet), 'fields')
    w.seen.addNames(
      'fleet metrics',
      (await get('/metrics')).match(/(?<=# TYPE )\w+ \w+|\w+(?==")/g) ?? []
    )
  })
}

/** Opens what `runFeatures` left and reports the stored values. The nodes keep running. */
export async function readFeatures(w: Workspace, build: Build): Promise<Contract> {
  const seen = new Observations()
  const add = (subject: string, value: unknown): void => seen.add(subject, value, 'values')
  await startBoth(w, build, [])
  await w.settled('node', { 'running.label': 'web-2', 'app.health': 'well' })
  await w.settled('site', { 'running.label': 'site-2' })
  const [node, site] = [await w.control('node', '/status'), await w.control('site', '/status')]
  for (const field of 'release state method attempt old.requests new.requests'.split(' '))
    add('analysis', { [field]: at(node, `analysis.${field}`) })
  add('data', [w.read('site/data/index.html'), at(site, 'running'), at(site, 'previous')])
  const events: string[] = []
  const updater = await openUpdater(w, build, {
    background: false,
    timeoutMs: 200,
    log: (event) => events.push(event)
  })
  try {
    add('updater', { id: updater.current.id, file: w.read('updates/current/index.html') })
    // Going online loads the analysis and the readings.
    add('updater check', (await updater.check()).status)
    add('updater analysis', attemptOf(w))
    await updater.fail()
    add('updater rollback', { id: updater.next?.id, label: updater.next?.label })
  } finally {
    await updater.close()
  }
  add('updater history', historyOf(w).match(/(?<=")[a-z0-9]{52}(?=")/g))
  const logs = [...events, w.read('node.log'), w.read('site.log')].join('\n')
  add('unreadable files', { found: /[\w.-]*(?:unreadable|damaged)/.exec(logs)?.[0] ?? 'none' })
  return seen.contract()
}
