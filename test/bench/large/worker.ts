import { readFileSync } from 'node:fs'
import { createServer, connect, type Socket } from 'node:net'
import Hypercore from 'hypercore'
import { readBlockFile, writeBlockFile } from '../../../lib/core/artifact/block-file.ts'
import { packTree, type Pack } from '../../../lib/core/artifact/pack.ts'
import { verifyTree } from '../../../lib/core/artifact/scan.ts'
import { assert } from '../../../lib/core/base/assert.ts'
import { ReleaseStore } from '../../../lib/net/feed/release-store.ts'
import { realClock } from '../../../lib/host/system/clock.ts'
import { realRandom } from '../../../lib/host/system/random.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { makePatches } from '../../../lib/host/workers/make-patches.ts'
import { threadedTreeWork } from '../../../lib/host/workers/tree-worker.ts'
import { windowBits } from '../../../lib/host/workers/decoder-window.ts'
import type { Artifact } from '../../../lib/core/records/authority/release.ts'
import { listenOnFreePort } from '../../support/ports.ts'

/** One step of the large-tree benchmark. A worker runs it, reports its cost and exits. */
export type Job =
  | { readonly do: 'rest' }
  | { readonly do: 'pack'; readonly folder: string }
  | {
      readonly do: 'patch'
      readonly from: string
      readonly to: string
      readonly memoryBytes: number | null
      readonly output: string
    }
  | {
      readonly do: 'serve'
      readonly store: string
      readonly releases: readonly {
        readonly folder: string
        readonly patches: string | null
        /** Needed only with patches. */
        readonly artifact: Artifact | null
      }[]
    }
  | {
      readonly do: 'fetch'
      readonly store: string
      readonly port: number
      readonly artifact: Artifact
      readonly into: string
      readonly base: { readonly folder: string; readonly treeDigest: Uint8Array } | null
    }
  | {
      readonly do: 'rebuild'
      readonly store: string
      readonly artifact: Artifact
      readonly folder: string
    }
  | { readonly do: 'verify'; readonly artifact: Artifact; readonly folder: string }

export interface JobResult {
  readonly seconds: number
  readonly cpuS: number
  /** Peak resident memory. */
  readonly peakBytes: number
  readonly artifact?: Artifact
  readonly facts?: Readonly<Record<string, number | string | null>>
  /** Set by `serve`, which runs until killed. */
  readonly port?: number
  /** The artifacts served, in release order. */
  readonly artifacts?: readonly Artifact[]
}

const disk = realDisk()
const platform = 'linux-x64'

async function work(job: Job): Promise<Partial<JobResult>> {
  switch (job.do) {
    case 'rest':
      break
    case 'pack':
      return { artifact: artifactOf(await packTree(disk, job.folder, platform)) }
    case 'patch':
      return await patch(job)
    case 'serve':
      return await serve(job)
    case 'fetch':
      return await fetch(job)
    case 'rebuild': {
      const { store } = await openStore(job.store)
      const result = await store.rebuild(job.artifact, job.folder)
      await store.close()
      return { facts: { result } }
    }
    case 'verify':
      await verifyTree(disk, job.folder, job.artifact)
      break
  }
  return {}
}

/** Creates patches in a child process, as the publisher does, and measures that child. */
async function patch(job: Extract<Job, { do: 'patch' }>): Promise<Partial<JobResult>> {
  const [to, from] = [
    await packTree(disk, job.to, platform),
    await packTree(disk, job.from, platform)
  ]
  let peak = 0
  const before = endedCpuS()
  const poll = setInterval(() => {
    peak = Math.max(peak, ...children().map(peakBytes))
  }, 200)
  const startedMs = performance.now()
  const made = await makePatches(disk, {
    to: { folder: job.to, pack: to },
    bases: [{ folder: job.from, manifest: from.manifest }],
    memoryBytes: job.memoryBytes,
    compression: 'fast',
    signal: new AbortController().signal
  })
  clearInterval(poll)
  assert(made !== null, 'the patch saves something')
  await writeBlockFile(disk, job.output, made.blocks())
  const [cost] = made.costs
  return {
    seconds: (performance.now() - startedMs) / 1_000,
    cpuS: endedCpuS() - before,
    peakBytes: peak,
    artifact: { ...artifactOf(to), patch: made.core },
    facts: {
      patchBytes: cost?.patchBytes ?? null,
      chunkBytes: cost?.chunkBytes ?? null,
      solidBytes: made.solidBytes
    }
  }
}

function children(): readonly number[] {
  const path = `/proc/${process.pid}/task/${process.pid}/children`
  return readFileSync(path, 'utf8').split(' ').filter(Boolean).map(Number)
}

async function serve(job: Extract<Job, { do: 'serve' }>): Promise<Partial<JobResult>> {
  const { store } = await openStore(job.store)
  const artifacts: Artifact[] = []
  for (const { folder, patches, artifact } of job.releases) {
    const pack = await packTree(disk, folder, platform)
    artifacts.push(artifactOf(pack))
    await store.buildTreeCore(pack)
    const core = artifact?.patch ?? null
    if (patches === null || core === null) continue
    const file = await readBlockFile(disk, patches, core)
    assert(file !== null, 'the patches were made before')
    await store.buildPatchCore(file)
  }
  const server = createServer((socket) => attach(store, socket, false))
  const port = await listenOnFreePort(server)
  return { port, artifacts }
}

async function fetch(job: Extract<Job, { do: 'fetch' }>): Promise<Partial<JobResult>> {
  const { store, log } = await openStore(job.store)
  const socket = connect(job.port, '127.0.0.1')
  await new Promise((resolve) => socket.once('connect', resolve))
  attach(store, socket, true)
  const { artifact, into, base } = job
  await store.fetchTree(artifact, { into, bases: base === null ? [] : [base] })
  const bytes = socket.bytesRead
  socket.destroy()
  await store.close()
  return { facts: { route: log.route, wire: bytes } }
}

async function openStore(folder: string) {
  const log = { route: '' }
  const store = new ReleaseStore(
    realClock(),
    realRandom(),
    (event, facts) => {
      if (event === 'fetched') log.route = String(facts?.['route'])
      if (event === 'PATCH_FAILED') process.stderr.write(`${JSON.stringify(facts)}\n`)
    },
    { disk, folder, stallMs: 60_000, work: threadedTreeWork(disk), lgwinMax: windowBits() }
  )
  await store.ready()
  return { store, log }
}

/** Hypercore's protocol stream. */
interface Stream extends Socket {
  readonly noiseStream: { on(event: 'error', fn: () => void): void }
}

function attach(store: ReleaseStore, socket: Socket, isInitiator: boolean): void {
  const stream = Hypercore.createProtocolStream(isInitiator) as Stream
  for (const end of [socket, stream, stream.noiseStream]) end.on('error', () => undefined)
  socket.pipe(stream).pipe(socket)
  store.replicate(stream)
}

function artifactOf(pack: Pack): Artifact {
  const { treeDigest, entries, bytes, core } = pack
  return { component: '', platform, treeDigest, entries, bytes, tree: core, patch: null }
}

/** Reads one process's peak from /proc, because rusage inherits the parent's peak. */
function peakBytes(pid: number): number {
  try {
    const status = readFileSync(`/proc/${pid}/status`, 'utf8')
    return Number(/^VmHWM:\s+(\d+) kB$/m.exec(status)?.[1] ?? 0) * 1_024
  } catch {
    return 0
  }
}

/** CPU seconds of exited children; the kernel counts in hundredths. */
function endedCpuS(): number {
  const stat = readFileSync('/proc/self/stat', 'utf8')
  // cutime and cstime are fields 16 and 17; the process name may contain spaces.
  const [user, system] = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .slice(13, 15)
  return (Number(user) + Number(system)) / 100
}

async function runAndReport(job: Job): Promise<void> {
  const startedMs = performance.now()
  const cpu = process.cpuUsage()
  const result = await work(job)
  const { user, system } = process.cpuUsage(cpu)
  const seconds = (performance.now() - startedMs) / 1_000
  const own = { seconds, cpuS: (user + system) / 1e6, peakBytes: peakBytes(process.pid) }
  const done: JobResult = { ...own, ...result }
  process.send?.(done)
  if (job.do !== 'serve') process.disconnect?.()
}

process.once('message', (job: Job) => {
  runAndReport(job).catch((error: unknown) => {
    process.stderr.write(`${error instanceof Error ? error.stack : String(error)}\n`)
    process.exit(1)
  })
})
process.once('disconnect', () => process.exit())
