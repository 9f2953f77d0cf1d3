// The same runs on the host and in a container, without a daemon.
import { mkdirSync, mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { noop } from '../../../../lib/core/base/noop.ts'
import { runtimeFolder } from '../../../../lib/host/container/job.ts'
import { Confinement } from '../../../../lib/host/launcher/process/confinement.ts'
import { ProcessSet } from '../../../../lib/host/launcher/workers/process-set.ts'
import type { ProcessView, SpawnOrder } from '../../../../lib/host/launcher/types.ts'
import { runningSince } from '../../../../lib/host/system/proc.ts'
import {
  busyboxFiles,
  cannotRunContainers,
  writeImageTree
} from '../../../support/host/image-tree.ts'
import { removeTree } from '../../../support/remove-tree.ts'
import { waitFor } from '../../../support/wait.ts'

const idle = 'echo ready; while :; do sleep 0.1; done'
const worker = (signal: string): string =>
  `sh -c 'trap "sleep 0.3; echo finished; exit 0" ${signal}; ${idle}'`
const isGone = ({ status, backgroundPids = [] }: ProcessView): boolean =>
  status === 'ended' && backgroundPids.length === 0

interface Settings {
  readonly timeoutMs?: number
  readonly graceMs?: number
  readonly signal?: SpawnOrder['signal']
}

async function open(
  t: TestContext,
  isImage: boolean,
  script: string,
  { signal = 'SIGTERM', ...settings }: Settings = {}
) {
  const home = mkdtempSync(join(tmpdir(), 'runs-'))
  for (const path of ['state/0-1', 'config']) mkdirSync(join(home, path), { recursive: true })
  if (isImage) writeImageTree(join(home, 'versions/r1'), busyboxFiles())
  const confinement = new Confinement({ home }, noop)
  await confinement.init()
  let log = ''
  const output = (bytes: Uint8Array) => void (log += Buffer.from(bytes).toString())
  const set = new ProcessSet({
    appPids: () => [],
    pids: join(home, 'pids'),
    confinement,
    incarnation: () => 1,
    output
  })
  t.teardown(async () => {
    await set.stop()
    if (isImage) removeTree(runtimeFolder(home))
    removeTree(home)
  })
  const argv = ['sh', '-c', script]
  const container = { argv, user: '', workdir: '/', volumes: [], stopSignal: signal }
  const plain = {
    release: 'r1',
    gen: '0-1',
    argv,
    env: { PATH: '/usr/bin:/bin' },
    cwd: home,
    ports: [],
    signal
  }
  const run: SpawnOrder = isImage ? { ...plain, container, signal: 'SIGTERM' } : plain
  const order = {
    name: 'job',
    count: 1,
    runs: 'scheduled',
    overlaps: false,
    graceMs: 20_000,
    run
  } as const
  set.onSpawn('a', { ...run, processes: [{ ...order, ...settings }] })
  set.onRoute('a')
  set.activate('a')
  const count = (word: string): number => log.split(`| ${word}\n`).length - 1
  const runs = () => set.view().instances
  return {
    set,
    runs,
    count,
    start: async (dueMs: number) => {
      set.perform({ action: 'run', name: 'job', dueMs })
      await waitFor('the run', () => count('ready') === dueMs)
    },
    exited: async () => await waitFor('the exit', () => runs().at(-1)?.status === 'ended'),
    gone: async () => await waitFor('the end', () => runs().every(isGone))
  }
}

for (const isImage of [false, true]) {
  const where = isImage ? 'in a container' : 'on the host'
  const options = {
    timeout: 120_000,
    skip: isImage ? cannotRunContainers : process.platform !== 'linux'
  }

  test(
    `background tasks go on beside the next run, and stop with the node, ${where}`,
    options,
    async (t) => {
      const { set, runs, count, start, exited } = await open(
        t,
        isImage,
        `sleep 0.1 & setsid ${worker('TERM')} & exit 3`
      )
      for (const dueMs of [1, 2]) {
        await start(dueMs)
        await exited()
      }
      await waitFor('the short tasks', () =>
        runs().every((run) => run.backgroundPids?.length === 1)
      )
      t.alike(
        runs().map(({ failure }) => failure?.code),
        [3, 3]
      )
      const pids = runs().flatMap(({ backgroundPids = [] }) => backgroundPids)
      t.is(count('finished'), 0)
      await set.stop()
      t.alike([count('finished'), pids.map(runningSince)], [2, [null, null]])
    }
  )

  test(`a background task finishes by itself, ${where}`, options, async (t) => {
    const { runs, count, start, gone } = await open(
      t,
      isImage,
      '(sleep 0.6; echo finished) & echo ready'
    )
    await start(1)
    await gone()
    t.alike([count('finished'), runs()[0]?.failure], [1, null])
  })

  test(
    `a worker finishes although its wrapper exits at the signal, ${where}`,
    options,
    async (t) => {
      const { set, count, start } = await open(
        t,
        isImage,
        `trap exit TERM; ${worker('TERM')} & wait`
      )
      await start(1)
      await set.stop()
      t.is(count('finished'), 1)
    }
  )

  test(
    `a run that is stopped on request has failed, even with exit code 0, ${where}`,
    options,
    async (t) => {
      const { set, runs, count, start, gone } = await open(t, isImage, `${worker('QUIT')}; exit`, {
        signal: 'SIGQUIT'
      })
      await start(1)
      set.perform({ action: 'stop-run', name: 'job' })
      await gone()
      t.alike([count('finished'), runs()[0]?.failure?.cause], [1, 'request'])
    }
  )

  test(
    `a run that ignores the signal is killed after its timeout, ${where}`,
    options,
    async (t) => {
      const { set, runs, gone } = await open(t, isImage, `trap '' TERM; ${idle}`, {
        timeoutMs: 1_500,
        graceMs: 100
      })
      set.perform({ action: 'run', name: 'job', dueMs: 1 })
      await gone()
      t.is(runs()[0]?.failure?.cause, 'timeout')
    }
  )
}

test('the timeout covers background tasks, and spares a run that ends in time', async (t) => {
  for (const [script, cause] of [
    ['sleep 60 & echo ready', 'timeout'],
    ['echo ready', undefined]
  ] as const) {
    const { runs, start, gone } = await open(t, false, script, {
      timeoutMs: cause ? 1_500 : 60_000
    })
    await start(1)
    await gone()
    t.is(runs()[0]?.failure?.cause, cause)
  }
})

test('background tasks do not pile up without bound', { timeout: 120_000 }, async (t) => {
  const { runs, start, exited } = await open(t, false, 'sleep 600 & echo ready')
  for (let dueMs = 1; dueMs <= 18; dueMs++) {
    await start(dueMs)
    await exited()
  }
  await waitFor('the oldest', () => runs().some(isGone))
  t.alike(
    runs()
      .filter(isGone)
      .map(({ dueMs, failure }) => [dueMs, failure?.cause]),
    [[1, 'limit']]
  )
})
