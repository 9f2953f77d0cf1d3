/** Which processes of a real app must stop first, by what they do with files. */
import * as fs from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { readInstallation } from '../../../../lib/host/deploy/spec/installation.ts'
import { recordingFiles } from '../../../../lib/host/deploy/state/command-files.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { cannotRunContainers } from '../../../support/host/image-tree.ts'
import { openOrdersNode, type OrdersNode } from '../../../support/host/orders-app.ts'
import { requestApp } from '../../../support/host/test-host.ts'
import { waitFor } from '../../../support/wait.ts'

/** The app's code gets these. `OUT` is a folder outside the home, and `later` runs once the app serves. */
const prelude = (outside: string): string => `
const OUT = '${outside}', { HOME } = process.env, { DatabaseSync } = require('node:sqlite')
const write = (path) => {
  fs.mkdirSync(require('node:path').dirname(path), { recursive: true })
  fs.writeFileSync(path, String(Math.random()))
}
const open = (path, sql = '') => {
  const db = (globalThis.db = new DatabaseSync(path))
  db.exec(sql + '; create table if not exists t (n); insert into t values (1)')
  return db
}
const later = (task) => {
  const timer = setInterval(() => {
    if (!fs.existsSync(OUT + '/../go')) return
    clearInterval(timer), task(), fs.renameSync(OUT + '/../go', OUT + '/../done')
  }, 20)
}`

interface Row {
  readonly web?: string
  readonly worker?: string
  readonly ota?: (outside: string) => object
  readonly handover?: object
  readonly workerArgs?: readonly string[]
  readonly stops: 'web' | 'worker' | 'none'
}

const withArgs = (...args: string[]) => ({ start: ['node', 'server.cjs', ...args] })
const named = (outside: string) => ({ env: { DATA: outside } })
const media = () => ({ persist: { folders: ['media', 'log', 'tmp/pids'], files: ['app.db'] } })
const shared = { sharedFolders: ['media'] }
const saveWhole = (how: string): string => `open(OUT + '/seed').close()
  const save = (path) => fs.writeFileSync(path, fs.readFileSync(OUT + '/seed'))
  save(HOME + '/app.db'); later(() => { ${how} })`

// prettier-ignore
const rows: Readonly<Record<string, Row>> = {
  'uploads in a shared folder, and SQLite in WAL mode': { ota: media, handover: shared, web: `open('app.db', 'pragma journal_mode = wal'); later(() => (write('media/a/b'), write('log/app')))`, stops: 'none' },
  'uploads in a folder that is not shared': { ota: media, web: `open('app.db'); later(() => write('media/a'))`, stops: 'web' },
  'a persistent folder that is still empty': { ota: media, web: `open('app.db'); later(() => {})`, stops: 'web' },
  'another file beside a shared folder': { ota: () => withArgs('{state}'), handover: { sharedFolders: ['{state}/up'] }, web: `later(() => (write(HOME + '/up/a'), write(HOME + '/up.json')))`, stops: 'web' },
  'a locked database in a shared folder': { ota: () => ({ persist: { folders: ['media'] } }), handover: shared, web: `later(() => open('media/db', 'pragma locking_mode = exclusive; pragma journal_mode = wal'))`, stops: 'web' },
  'a connection to SQLite for each request, at a URL': { ota: () => ({ env: { DB: 'sqlite:///{state}/app.db?mode=rwc' } }), web: `open(HOME + '/app.db').close(); later(() => open(HOME + '/app.db').close())`, stops: 'none' },
  'a database that keeps its lock after a read': { web: `open(HOME + '/db').close(); later(() => (globalThis.db = new DatabaseSync(HOME + '/db')).exec('pragma locking_mode = exclusive; select * from t'))`, stops: 'web' },
  'a database that is saved whole': { web: saveWhole(`save(HOME + '/app.db')`), stops: 'web' },
  'a database that is replaced whole': { web: saveWhole(`save(HOME + '/x'); fs.renameSync(HOME + '/x', HOME + '/app.db')`), stops: 'web' },
  'a PID file, a socket and a log in the state folder': { ota: () => withArgs('--pid={state}/app.pid', '{state}/app.sock', '{state}/logs'), web: `later(() => (write(HOME + '/app.pid'), fs.openSync(HOME + '/app.log', 'a')))`, stops: 'none' },
  'a file outside that is held open': { web: `fs.openSync(OUT + '/store', 'w'); later(() => {})`, stops: 'web' },
  'a log and a cache outside': { ota: named, web: `later(() => (fs.openSync(OUT + '/app.log', 'a'), write(OUT + '/cache/a')))`, stops: 'none' },
  'a file outside that an option names': { ota: (out) => withArgs(`--db=${out}/my orders`), web: `later(() => write(OUT + '/my orders'))`, stops: 'web' },
  'a folder outside that the app only reads': { ota: named, web: `write(OUT + '/index.html'); later(() => fs.openSync(OUT + '/index.html', 'r'))`, stops: 'none' },
  'a large folder outside': { ota: named, web: `for (let n = 0; n < 2100; n++) write(OUT + '/images/' + n); later(() => {})`, stops: 'none' },
  "a worker's file beside the web process's database": { web: `open(HOME + '/db')`, workerArgs: ['{state}/schedule'], worker: `later(() => write(HOME + '/schedule.dat'))`, stops: 'worker' },
  'a file that a worker holds open': { web: `open(HOME + '/db')`, worker: `later(() => fs.writeSync(fs.openSync(HOME + '/jobs', 'w'), 'a'))`, stops: 'worker' },
  'a file of the web process that a worker reads': { web: `later(() => write(HOME + '/shop.json'))`, workerArgs: ['{state}/shop.json'], worker: '', stops: 'web' }
}

/** What the next upgrade to the same files would do. */
async function stopsFirst({ host }: OrdersNode): Promise<string> {
  const { deployer, state } = host.daemon
  const { spec } = await readInstallation(
    { disk: realDisk(), home: deployer.home },
    state!.pointer!
  )
  const processes = spec.processes?.map((one) => ({ ...one, hasOwnFiles: false })) ?? []
  const next = await deployer.writes.applyTo({ ...spec, handover: 'overlap', processes })
  if (next.handover === 'exclusive') return 'web'
  return next.processes?.some(({ hasOwnFiles }) => hasOwnFiles) ? 'worker' : 'none'
}

async function play(t: TestContext, row: Omit<Row, 'stops'>): Promise<OrdersNode> {
  const folder = await t.tmp()
  const outside = join(folder, 'shop')
  fs.mkdirSync(outside)
  const script = join(folder, 'worker.cjs')
  fs.writeFileSync(
    script,
    `const fs = require('node:fs')${prelude(outside)}\n${row.worker};setInterval(() => {}, 1e6)`
  )
  const clerk = { start: ['node', script, ...(row.workerArgs ?? [])] }
  const ota = { ...row.ota?.(outside), ...(row.worker !== undefined && { processes: { clerk } }) }
  const atStart = `${prelude(outside)}\n${row.web}`
  const node = await openOrdersNode(t, 'home', {
    a: { atStart, ota, handover: row.handover ?? {} }
  })
  fs.writeFileSync(join(folder, 'go'), '')
  await waitFor('the app', () => fs.readdirSync(folder).includes('done'))
  return node
}

for (const [name, row] of Object.entries(rows)) {
  test(`${row.stops === 'none' ? 'nothing' : `the ${row.stops} process`} stops first with ${name}`, async (t) => {
    const node = await play(t, row)
    t.is(await stopsFirst(node), row.stops)
    const forecast = await node.host.daemon.deployer.readPause()
    t.is(forecast?.stopsFirst, row.stops === 'web', 'the signers are told the same')
  })
}

test('a file that a command has left counts once the app changes it', async (t) => {
  const node = await play(t, { web: `later(() => write(HOME + '/app.log'))` })
  const { deployer, state } = node.host.daemon
  const app = await readInstallation({ disk: realDisk(), home: deployer.home }, state!.pointer!)
  const leave = () => fs.promises.writeFile(join(app.paths.state, 'orders'), 'imported\n')
  await recordingFiles(app, leave)
  await recordingFiles(app, leave)
  t.is(await stopsFirst(node), 'none')
  await node.host.stop()
  await node.host.start()
  await node.settled()
  t.is(await stopsFirst(node), 'none', 'after a reboot')
  await recordingFiles(app, async () => await Promise.resolve())
  await node.save('one')
  await recordingFiles(app, () => node.save('two'))
  t.is(await stopsFirst(node), 'web', 'also while another command runs')
})

test(
  'a container stops first for a file that it holds open beside its shared volume',
  { skip: cannotRunContainers },
  async (t) => {
    const handover = { sharedFolders: ['/data'] }
    const atStart = 'mkdir -p /tmp/own; exec 7> /tmp/own/file 8> /own'
    const node = await openOrdersNode(t, 'volume', {
      a: { atStart, handover },
      b: { atStart: 'exec 9> /upswell/state/store', handover }
    })
    await requestApp(node.host.daemon, '/cgi-bin/orders?one')
    t.is(await stopsFirst(node), 'none')
    t.is(await node.install('b'), 'b')
    t.is(await stopsFirst(node), 'web')
  }
)
