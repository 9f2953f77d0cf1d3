/** Kinds of web app with the short `ota.json`, which differ in how they keep the orders of their clients. */
import * as fs from 'node:fs'
import { join } from 'node:path'
import { plainOtaJson } from '../../../lib/core/artifact/plain-ota-json.ts'

export interface AppKind {
  /** JavaScript that defines `save(order)` and `list()`. Without it, the app keeps nothing. */
  readonly store?: string
  /** Further fields of `ota.json`. `outside` is a folder beside the node's home. */
  readonly ota?: (outside: string) => object
  /** Whether the old web process must go on serving while the new one starts. */
  readonly overlaps: boolean
  readonly startMs?: number
  /** A client fetches one response after another that takes this long. */
  readonly downloadMs?: number
  /** The app refuses the requests beyond this number, except those of the test's clients. */
  readonly rateLimit?: number
  /** Its worker takes the orders from the client. */
  readonly hasWorker?: boolean
}

/** Longer than the default of `health.badFor`. */
export const limitedForMs = 13_000

/** Reads the file once, so that two processes at once lose orders. */
const rewritten = (file: string): string => `
const file = ${file}, orders = fs.existsSync(file) ? JSON.parse(fs.readFileSync(file)) : []
list = () => orders
save = (order) => {
  orders.push(order)
  fs.writeFileSync(file + '.tmp', JSON.stringify(orders))
  fs.renameSync(file + '.tmp', file)
}`

const sqlite = (file: string, pragma = ''): string => `
const db = new (require('node:sqlite').DatabaseSync)(${file}, { timeout: 2000 })
db.exec('pragma synchronous = off; ${pragma}; create table if not exists orders (name)')
list = () => db.prepare('select name from orders').all().map(({ name }) => name)
save = (order) => db.prepare('insert into orders values (?)').run(order)`

const inHome = "process.env.HOME + '/orders'"

export const appKinds = {
  'no-files': { overlaps: true },
  uploads: {
    store: `list = () => fs.readdirSync('uploads'); save = (order) => fs.writeFileSync('uploads/' + order, order)`,
    ota: () => ({ persist: { folders: ['uploads'] }, handover: { sharedFolders: ['uploads'] } }),
    overlaps: true
  },
  sqlite: {
    store: sqlite("'shop.db'"),
    ota: () => ({ persist: { files: ['shop.db'] } }),
    overlaps: true
  },
  rewritten: { store: rewritten(inHome), overlaps: false },
  locked: { store: sqlite(inHome, 'pragma locking_mode = exclusive'), overlaps: false },
  outside: {
    store: rewritten("process.env.DATA_DIR + '/orders'"),
    ota: (outside) => ({ env: { DATA_DIR: outside } }),
    overlaps: false
  },
  worker: {
    store: `list = () => JSON.parse(fs.readFileSync(${inHome}))`,
    ota: () => ({ processes: { clerk: { start: ['node', 'worker.cjs', '{state}/orders'] } } }),
    overlaps: true,
    hasWorker: true
  },
  'slow-start': { store: rewritten(inHome), overlaps: false, startMs: 20_000 },
  downloads: { store: rewritten(inHome), overlaps: false, downloadMs: 15_000 },
  'rate-limit': { overlaps: true, rateLimit: 20 }
} as const satisfies Readonly<Record<string, AppKind>>

/** What the app answers with. */
export interface Answer {
  readonly version: string
  readonly greeting: string | null
  /** When its process started, and when it answered. */
  readonly bornMs: number
  readonly atMs: number
  readonly orders?: readonly string[]
}

export interface AppRelease {
  readonly version: string
  /** It lacks a module, and has a release command and a shadow run. */
  readonly isBroken?: boolean
}

function server(kind: AppKind, { version, isBroken }: AppRelease): string {
  return `
const fs = require('node:fs'), bornMs = Date.now()
let save = () => {}, list = () => [], counted = 0
${kind.store ?? ''}
const handle = ({ url, headers }, response) => {
  const [path, order] = url.split('?')
  if (!headers['x-client'] && ++counted > ${kind.rateLimit ?? Infinity}) return response.writeHead(429).end()
  if (path === '/save') save(order)
  const orders = path === '/orders' ? list() : undefined
  const text = JSON.stringify({ version: '${version}', greeting: process.env.GREETING ?? null, bornMs, atMs: Date.now(), orders })
  if (path !== '/download') return response.end(text)
  const rows = setInterval(() => response.write(' '), 200)
  setTimeout(() => (clearInterval(rows), response.end(text)), ${kind.downloadMs ?? 0})
}
setTimeout(() => {
  ${isBroken ? "require('left-pad-of-the-shop')" : ''}
  require('node:http').createServer(handle).listen(process.env.PORT, '127.0.0.1')
}, ${kind.startMs ?? 800})`
}

/** Goes on with its batch for a second after the stop signal. */
const worker = `
const fs = require('node:fs')
let save, list, endMs = Infinity
${rewritten('process.argv[2]')}
process.on('SIGTERM', () => (endMs = Date.now() + 1000))
const work = async () => {
  for (let count = 0; Date.now() < endMs; count++) {
    const order = process.pid + '-' + count
    save(order)
    await fetch(process.env.CLIENT + order)
    await new Promise((resolve) => setTimeout(resolve, 25))
  }
  process.exit(0)
}
work()`

export function writeApp(tree: string, kind: AppKind, release: AppRelease, outside: string): void {
  const own: { handover?: object } = kind.ota?.(outside) ?? {}
  const isTried = kind.rateLimit !== undefined && release.version === 'b'
  const ota = {
    name: 'shop',
    start: ['node', 'server.cjs'],
    health: '/health',
    listen: '127.0.0.1:0',
    ...(release.isBroken ? { release: { run: ['true'] } } : { shadow: { policy: 'off' } }),
    network: { policy: 'off' },
    ...own,
    handover: { warm: 1, observe: isTried ? limitedForMs / 1_000 : 0.2, ...own.handover }
  }
  fs.mkdirSync(tree)
  fs.writeFileSync(join(tree, 'server.cjs'), server(kind, release))
  fs.writeFileSync(join(tree, 'worker.cjs'), worker)
  fs.writeFileSync(join(tree, 'ota.json'), plainOtaJson(Buffer.from(JSON.stringify(ota))))
}
