/** Child process that downloads and installs a release, and kills itself at a chosen point. */
import { writeSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import Corestore from 'corestore'
import Hypercore from 'hypercore'
import { verifyTree } from '../../../lib/core/artifact/scan.ts'
import { inlineTreeWorker } from '../../../lib/core/artifact/tree-worker.ts'
import type { Disk } from '../../../lib/core/base/ports.ts'
import { MIB } from '../../../lib/core/base/units.ts'
import { ReleaseStore } from '../../../lib/net/feed/release-store.ts'
import type { LocalTree } from '../../../lib/core/artifact/unpack-patch.ts'
import { realClock } from '../../../lib/host/system/clock.ts'
import { realRandom } from '../../../lib/host/system/random.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { threadedTreeWork } from '../../../lib/host/workers/tree-worker.ts'
import { Home } from '../../../lib/host/deploy/home/home.ts'
import type { Artifact, CoreRef } from '../../../lib/core/records/authority/release.ts'

/** The release to download, install and rebuild the core for. */
export interface FetchTask {
  readonly home: string
  readonly port: number
  readonly release: string
  readonly artifact: Artifact
  readonly bases: readonly LocalTree[]
  readonly others: readonly Artifact[]
  /** Whether tree work runs in a worker thread, whose disk calls are not counted. */
  readonly aside: boolean
  /** When to die: before or after the nth disk call, or after a number of blocks. */
  readonly dies:
    | { readonly call: number; readonly after: boolean }
    | { readonly blocks: number }
    | null
}

/** Progress lines, written synchronously to stdout. */
export type FetchMessage =
  | { readonly tag: 'held'; readonly tree: readonly number[]; readonly patch: readonly number[] }
  | { readonly tag: 'phase'; readonly phase: 'fetch' | 'place' | 'rebuild' }
  | {
      readonly tag: 'done'
      readonly calls: number
      readonly route: string
      readonly blocks: number
    }

const real = realDisk()
let calls = 0
let blocks = 0
let route = ''

function report(message: FetchMessage): void {
  writeSync(1, `${JSON.stringify(message)}\n`)
}

function die(): void {
  process.kill(process.pid, 'SIGKILL')
}

/** Wraps the disk to kill the process at the chosen call. */
function crashingDisk(dies: FetchTask['dies']): Disk {
  const at = dies !== null && 'call' in dies ? dies : { call: Infinity, after: false }
  return new Proxy(real, {
    get(target, name: keyof Disk) {
      if (typeof target[name] !== 'function') return target[name]
      const method = target[name] as (...args: unknown[]) => Promise<unknown>
      return async (...args: unknown[]): Promise<unknown> => {
        calls += 1
        const isLast = calls === at.call
        if (isLast && !at.after) die()
        const result = await method.apply(target, args)
        if (isLast) die()
        return result
      }
    }
  })
}

async function storedBlocks(corestore: Corestore, ref: CoreRef | null): Promise<readonly number[]> {
  if (ref === null) return []
  const core = corestore.get({ key: ref.key, active: false })
  await core.ready()
  const found: number[] = []
  for (let i = 0; i < ref.blocks; i += 1) if (await core.has(i)) found.push(i)
  await core.close()
  return found
}

/** The part of hypercore's protocol stream used here. */
interface Stream extends Socket {
  readonly noiseStream: { on(event: 'error', fn: () => void): void }
}

async function connectStore(store: ReleaseStore, port: number): Promise<void> {
  const socket = connect(port, '127.0.0.1')
  await new Promise((resolve) => socket.once('connect', resolve))
  const stream = Hypercore.createProtocolStream(true) as Stream
  for (const end of [socket, stream, stream.noiseStream]) end.on('error', () => undefined)
  socket.pipe(stream).pipe(socket)
  store.replicate(stream)
}

async function runTask(task: FetchTask): Promise<void> {
  const { artifact, release, bases, others, dies } = task
  const disk = crashingDisk(dies)
  const storage = Hypercore.defaultStorage(`${task.home}/cores`, { writeBufferSize: MIB })
  const corestore = new Corestore(storage)
  await corestore.ready()
  const log = (event: string, facts?: Readonly<Record<string, unknown>>): void => {
    if (event === 'fetched') route = String(facts?.['route'])
  }
  const worker = task.aside ? threadedTreeWork(disk, { smallBytes: 0 }) : inlineTreeWorker(disk)
  const options = { disk, folder: `${task.home}/store`, corestore, stallMs: 20_000, work: worker }
  const ownCores = () =>
    [artifact, ...others].flatMap(({ tree, patch }) => (patch ? [tree.key, patch.key] : [tree.key]))
  const store = new ReleaseStore(realClock(), realRandom(), log, { ...options, ownCores })
  await store.ready()
  await store.openFeeds([])
  const [tree, patch] = [
    await storedBlocks(corestore, artifact.tree),
    await storedBlocks(corestore, artifact.patch)
  ]
  report({ tag: 'held', tree, patch })
  await connectStore(store, task.port)
  const home = new Home(disk, task.home)
  await home.prepare()
  await home.sweep(1)
  if ((await disk.stat(home.tree(release))) === null) {
    report({ tag: 'phase', phase: 'fetch' })
    await home.discard(1)
    await store.fetchTree(artifact, {
      into: home.work(1),
      bases,
      others,
      onProgress: (progress) => {
        blocks = progress.blocks
        if (dies !== null && 'blocks' in dies && blocks >= dies.blocks) die()
      }
    })
    report({ tag: 'phase', phase: 'place' })
    await home.place(1, release)
  }
  await home.place(1, release)
  await verifyTree(disk, home.tree(release), artifact)
  report({ tag: 'phase', phase: 'rebuild' })
  await store.rebuild(artifact, home.tree(release))
  report({ tag: 'done', calls, route, blocks })
  process.exit(0)
}

process.once('message', (task: FetchTask) => {
  runTask(task).catch((error: unknown) => {
    process.stderr.write(`${error instanceof Error ? error.stack : String(error)}\n`)
    process.exit(1)
  })
})
process.once('disconnect', () => process.exit(1))
