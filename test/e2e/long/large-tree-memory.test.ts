/** Checks that memory stays bounded as trees grow. */
import test, { type TestContext } from 'brittle'
import { fork, type ChildProcess } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { disk } from '../../support/core/artifact/trees.ts'
import { writeLargeTree } from '../../bench/large/generate-tree.ts'
import type { JobResult, Job } from '../../bench/large/worker.ts'

/** File counts of the small and large trees; `npm run bench -- large` uses 10,000. */
const sizes = [250, 1_500] as const
/** Limits on peak memory, and on cache growth for a tree six times larger. */
const nodeBytesMax = 250e6
const growthMax = 110e6

function start(job: Job): { readonly child: ChildProcess; readonly done: Promise<JobResult> } {
  const worker = fileURLToPath(new URL('../../bench/large/worker.js', import.meta.url))
  const child = fork(worker, [], {
    serialization: 'advanced',
    // Match the daemon's environment.
    env: { MALLOC_ARENA_MAX: '2', ...process.env }
  })
  const done = new Promise<JobResult>((resolve, reject) => {
    child.once('message', (found: JobResult) => resolve(found))
    child.once('exit', (code) => reject(new Error(`${job.do} ended with ${code}`)))
  })
  child.send(job)
  return { child, done }
}

/** Measures each step's peak memory in a separate process. */
async function measurePeaks(
  t: TestContext,
  files: number
): Promise<Readonly<Record<string, number>>> {
  const root = await t.tmp()
  const [a, b] = [`${root}/a`, `${root}/b`]
  await writeLargeTree(a, { seed: 'test', files, version: 1 })
  await writeLargeTree(b, { seed: 'test', files, version: 2 })
  const releases = [a, b].map((folder) => ({ folder, patches: null, artifact: null }))
  const serving = start({ do: 'serve', store: `${root}/publisher`, releases })
  t.teardown(() => serving.child.kill())
  const { port = 0, artifacts = [] } = await serving.done
  const [first, second] = [artifacts[0]!, artifacts[1]!]
  const fetching = { do: 'fetch', store: `${root}/node`, port } as const
  const base = { folder: `${root}/op-1`, treeDigest: first.treeDigest }
  const jobs: Readonly<Record<string, Job>> = {
    all: { ...fetching, artifact: first, into: `${root}/op-1`, base: null },
    changed: { ...fetching, artifact: second, into: `${root}/op-2`, base },
    verify: { do: 'verify', artifact: second, folder: `${root}/op-2` },
    rebuild: { do: 'rebuild', store: `${root}/node`, artifact: second, folder: `${root}/op-2` }
  }
  const found: Record<string, number> = {}
  for (const [name, job] of Object.entries(jobs)) found[name] = (await start(job).done).peakBytes
  for (const name of await disk.list(root)) await disk.remove(`${root}/${name}`)
  return found
}

test('tree operations stay within the memory limit', { timeout: 600_000 }, async (t) => {
  const [small, large] = [await measurePeaks(t, sizes[0]), await measurePeaks(t, sizes[1])]
  for (const [step, bytes] of Object.entries(large)) {
    const before = small[step] ?? 0
    const text = `${step}: ${(before / 1e6).toFixed(0)} MB, then ${(bytes / 1e6).toFixed(0)} MB`
    t.ok(bytes < nodeBytesMax && bytes - before < growthMax, text)
  }
})
