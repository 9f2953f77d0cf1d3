// A job or worker that relied on how 0.22.0 ended its processes is told why it now fails.
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { noop } from '../../../../lib/core/base/noop.ts'
import { Confinement } from '../../../../lib/host/launcher/process/confinement.ts'
import { ProcessSet } from '../../../../lib/host/launcher/workers/process-set.ts'
import type { ProcessOrder } from '../../../../lib/host/launcher/types.ts'
import { waitFor } from '../../../support/wait.ts'

const options = { timeout: 120_000, skip: process.platform !== 'linux' }

async function open(t: TestContext, runs: ProcessOrder['runs'], script: string) {
  const home = await t.tmp()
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
  t.teardown(() => set.stop(), { order: -1 })
  const run = {
    release: 'r1',
    gen: '0-1',
    argv: ['sh', '-c', script],
    env: { PATH: '/usr/bin:/bin' },
    cwd: home,
    ports: [],
    signal: 'SIGTERM'
  } as const
  const order = { name: 'job', count: 1, runs, overlaps: false, graceMs: 300, run }
  set.onSpawn('a', { ...run, processes: [order] })
  set.onRoute('a')
  set.activate('a')
  return { set, log: () => log }
}

test('a run that fails beside the tasks of an earlier run says so', options, async (t) => {
  const { set, log } = await open(t, 'scheduled', 'test -e held && exit 1; : >held; sleep 99 &')
  set.perform({ action: 'run', name: 'job', dueMs: 1 })
  await waitFor('the first run', () => set.view().instances[0]?.status === 'ended')
  t.is(log(), '')
  set.perform({ action: 'run', name: 'job', dueMs: 2 })
  await waitFor('the note', () => log() !== '')
  t.ok(log().startsWith('job.1 | upswell: this run failed while background tasks'), log())
})

test(
  'a worker that is killed while it waits for its children names the setting',
  options,
  async (t) => {
    const { set, log } = await open(t, 'always', 'trap : TERM; sleep 99 & echo ready; wait; wait')
    await waitFor('the worker', () => log().includes('ready'))
    await set.stop()
    t.ok(/^job\.1 \| upswell: killed after stop\.timeout.*stop\.target/m.test(log()), log())
  }
)
