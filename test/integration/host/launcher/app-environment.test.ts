// What an app's process gets from the launcher, and what is left of it afterwards.
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { toText } from '../../../../lib/core/base/bytes.ts'
import { Confinement } from '../../../../lib/host/launcher/process/confinement.ts'
import { RouteMemory } from '../../../../lib/host/launcher/measure/route-memory.ts'
import { startTime } from '../../../../lib/host/launcher/process/pid-files.ts'
import { endStrays } from '../../../../lib/host/launcher/process/stop.ts'
import { AppSlot } from '../../../../lib/host/launcher/slot.ts'
import { listDescriptors } from '../../../../lib/host/system/proc.ts'
import { until } from '../../../support/wait.ts'

const user = process.getuid?.() === 0 ? { name: 'app', uid: 4711, gid: 4712 } : null
const stop = { drain: null, graceMs: 10_000 }

interface AppOptions {
  readonly umask?: number
  readonly onOutput?: () => void
}

async function startApp(t: TestContext, script: string, { umask, onOutput }: AppOptions = {}) {
  const home = await t.tmp()
  const pids = join(home, 'pids')
  const confinement = new Confinement({ home, user }, () => undefined)
  await confinement.init()
  const events: string[] = []
  let [output, lastOutput] = ['', '']
  const slot = new AppSlot({
    name: 'a',
    pids,
    routes: new RouteMemory(),
    output: (bytes) => {
      output += toText(bytes)
      onOutput?.()
    },
    emit: (event) => {
      events.push(event.what)
      if (event.what === 'exited') lastOutput = event.output ?? ''
    },
    incarnation: { raise: () => 1, last: () => 0 },
    socket: () => undefined,
    confine: async (order) => await confinement.confine('a', order),
    drain: async () => await Promise.resolve(0),
    sweep: async () => await Promise.resolve(),
    oom: async () => await Promise.resolve(null),
    onExit: () => false
  })
  t.teardown(async () => await slot.end(stop))
  const command = { argv: ['/bin/sh', '-ec', script], env: { PATH: '/usr/bin:/bin' }, cwd: '/' }
  await slot.start(
    { ...command, release: 'r', gen: '0-1', ports: [], signal: 'SIGTERM', umask },
    false
  )
  const lines = async (count: number): Promise<readonly string[]> => {
    await until(() => output.split('\n').length > count)
    return output.trim().split('\n')
  }
  return { slot, pids, events, lines, lastOutput: () => lastOutput }
}

/** Prints the PID of a process that has left the app's session, parent and environment. */
const detach = (script = ''): string =>
  `(setsid env -i /bin/sh -c '${script} sleep 600 & echo $$; wait' &)`

test('an app can open /dev/stdout and /dev/stderr, also to truncate them', async (t) => {
  const script = 'echo 1 >/dev/stdout; echo 2 >>/dev/stderr; echo 3 >/proc/self/fd/2; echo 4'
  const { lines } = await startApp(t, script)
  t.alike((await lines(4)).toSorted(), ['1', '2', '3', '4'])
})

/** Blocks this process and leaves a SIGCHLD pending, as on a busy machine. */
const stall = () => void execFileSync('sleep', ['1'])

test('an exit is reported with output that was still unread', async (t) => {
  const script = 'echo starting; sleep 1.5; echo failed >&2; exit 1'
  const { events, lastOutput } = await startApp(t, script, { onOutput: stall })
  stall()
  await until(() => events.includes('exited'))
  t.is(lastOutput(), 'starting\nfailed\n')
})

test('the pipes of an app are closed after it', async (t) => {
  const before = listDescriptors('self').length
  const { slot, lines } = await startApp(t, 'echo ready; sleep 600')
  await lines(1)
  t.ok(listDescriptors('self').length > before)
  await slot.end(stop)
  await until(() => listDescriptors('self').length <= before)
})

test("its umask is 022 or the configured one, not the node's", async (t) => {
  const own = process.umask(0o077)
  t.teardown(() => void process.umask(own))
  t.alike(await (await startApp(t, 'umask')).lines(1), ['0022'])
  t.alike(await (await startApp(t, 'umask', { umask: 0o007 })).lines(1), ['0007'])
})

test('a detached child gets SIGTERM when the app stops, and that of another app stays', async (t) => {
  const app = await startApp(t, `${detach('trap "echo saved; exit" TERM;')}; sleep 600`)
  const other = await startApp(t, `${detach()}; sleep 600`)
  const [[pid], [otherPid]] = [await app.lines(1), await other.lines(1)]
  await app.slot.end(stop)
  t.is(startTime(Number(pid)), null)
  t.is((await app.lines(2))[1], 'saved')
  t.not(startTime(Number(otherPid)), null)
})

test('a detached child that ignores SIGTERM is killed', async (t) => {
  const { slot, lines } = await startApp(t, `${detach('trap "" TERM;')}; sleep 600`)
  const [pid] = await lines(1)
  await slot.end({ ...stop, graceMs: 100 })
  t.is(startTime(Number(pid)), null)
})

test('a detached child ends when the app crashes', async (t) => {
  const { slot, events, lines } = await startApp(t, `${detach()}; sleep 600`)
  const [pid] = await lines(1)
  slot.signal('SIGKILL')
  await until(() => events.includes('exited'))
  t.is(startTime(Number(pid)), null)
})

test('the next launcher ends the detached children that an earlier one left', async (t) => {
  const { slot, pids, lines } = await startApp(t, `${detach()}; sleep 600`)
  const [pid] = await lines(1)
  slot.detach()
  await endStrays(pids, 0)
  t.is(startTime(Number(pid)), null)
})
