import { fork, type ChildProcess } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { assert } from '../../lib/core/base/assert.ts'
import { MIB } from '../../lib/core/base/units.ts'
import { realDisk } from '../../lib/host/system/disk.ts'
import { daemonFlags } from '../../lib/host/launcher/run.ts'
import { writeLargeTree } from './large/generate-tree.ts'
import type { JobResult, Job } from './large/worker.ts'
import { readFlags } from '../support/flags.ts'

/**
 * Measures publishing and installing a tree of 10,000 files and 300 MB.
 *
 *   npm run bench -- large [-- --seed X] [--files N] [--patch-memory MIB] [--keep FOLDER]
 *
 * Each step runs in its own process to isolate peak memory. Node steps must stay under 250 MB and
 * patch creation under `--patch-memory`; speed is only reported.
 */
const { values } = readFlags({
  options: {
    seed: { type: 'string', default: '1' },
    files: { type: 'string', default: '10060' },
    'patch-memory': { type: 'string', default: '512' },
    keep: { type: 'string' }
  }
})
const nodeBytesMax = 250e6
const memoryBytes = Number(values['patch-memory']) * MIB

const print = (line: string): void => {
  process.stdout.write(`${line}\n`)
}

function start(job: Job): { readonly child: ChildProcess; readonly done: Promise<JobResult> } {
  const child = fork(fileURLToPath(new URL('./large/worker.js', import.meta.url)), [], {
    serialization: 'advanced',
    // Match the daemon's flags and environment.
    execArgv: [...daemonFlags],
    env: { MALLOC_ARENA_MAX: '2', ...process.env }
  })
  const done = new Promise<JobResult>((resolve, reject) => {
    child.once('message', (found: JobResult) => resolve(found))
    child.once('exit', (code) => reject(new Error(`${job.do} ended with ${code}`)))
  })
  child.send(job)
  return { child, done }
}

const failures: string[] = []

async function step(name: string, job: Job, bytesMax: number | null): Promise<JobResult> {
  const done = await start(job).done
  const { seconds, cpuS, peakBytes, facts = {} } = done
  const mb = peakBytes / 1e6
  const more = Object.entries(facts).map(([key, value]) => `${key} ${value?.toLocaleString('en')}`)
  const columns = [
    name.padEnd(34),
    `${seconds.toFixed(1)} s`.padStart(9),
    `${cpuS.toFixed(1)} s`.padStart(9),
    `${mb.toFixed(0)} MB`.padStart(8),
    bytesMax === null ? '' : peakBytes <= bytesMax ? 'met    ' : 'not met'
  ]
  print([...columns, ...more].join('  ').trimEnd())
  if (bytesMax !== null && peakBytes > bytesMax) {
    failures.push(`${name}: ${mb.toFixed(0)} MB exceeds ${(bytesMax / 1e6).toFixed(0)} MB`)
  }
  return done
}

async function bench(root: string): Promise<void> {
  const [a, b] = [join(root, 'a'), join(root, 'b')]
  const files = Number(values.files)
  if (values.keep === undefined || !existsSync(b)) {
    await writeLargeTree(a, { seed: values.seed, files, version: 1 })
    await writeLargeTree(b, { seed: values.seed, files, version: 2 })
  }
  print(`${'step'.padEnd(34)}  ${'wall'.padStart(9)}  ${'CPU'.padStart(9)}  ${'peak'.padStart(8)}`)
  await step('idle process', { do: 'rest' }, null)
  const first = (await step('publisher: pack the first', { do: 'pack', folder: a }, null)).artifact
  const output = join(root, 'patches')
  const patching = { do: 'patch', from: a, to: b, memoryBytes, output } as const
  const second = (await step('publisher: patches', patching, memoryBytes)).artifact
  assert(first !== undefined && second !== undefined, 'packing returns an artifact')
  const releases = [
    { folder: a, patches: null, artifact: first },
    { folder: b, patches: output, artifact: second }
  ]
  const serving = start({ do: 'serve', store: join(root, 'publisher'), releases })
  try {
    const { port = 0 } = await serving.done
    await runNodeSteps(root, port, { first, second })
  } finally {
    serving.child.kill()
  }
}

async function runNodeSteps(
  root: string,
  port: number,
  { first, second }: Readonly<Record<'first' | 'second', NonNullable<JobResult['artifact']>>>
): Promise<void> {
  const store = join(root, 'node')
  const old = join(root, 'op-1')
  const fetching = { do: 'fetch', store, port } as const
  await step(
    'node: fetch all, by chunks',
    { ...fetching, artifact: first, into: old, base: null },
    nodeBytesMax
  )
  const base = { folder: old, treeDigest: first.treeDigest }
  const now = join(root, 'op-2')
  await step(
    'node: fetch and patch',
    { ...fetching, artifact: second, into: now, base },
    nodeBytesMax
  )
  const byChunks = { ...second, patch: null }
  const other = join(root, 'op-3')
  const again = { ...fetching, store: join(root, 'node-3'), artifact: byChunks, into: other, base }
  await step('node: fetch what changed, by chunks', again, nodeBytesMax)
  const solid = { ...fetching, store: join(root, 'node-4'), artifact: second, base: null }
  await step('node: fetch all, cheapest way', { ...solid, into: join(root, 'op-4') }, nodeBytesMax)
  const verify = { do: 'verify', artifact: second, folder: now } as const
  await step('node: verify', verify, nodeBytesMax)
  const rebuild = { do: 'rebuild', store, artifact: second, folder: now } as const
  await step('node: rebuild core', rebuild, nodeBytesMax)
}

const root = values.keep ?? (await mkdtemp(join(tmpdir(), 'large-')))
try {
  await bench(root)
} finally {
  if (values.keep === undefined) await realDisk().remove(root)
}
print(failures.length === 0 ? 'ok' : `not ok: ${failures.join('; ')}`)
process.exitCode = failures.length === 0 ? 0 : 1
