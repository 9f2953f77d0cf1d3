import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmod, mkdtemp, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'brittle'
import { burdenIn } from '../../lib/host/app/burden.ts'
import { AppPrograms } from '../../lib/host/app/programs.ts'
import { lacksMemory, residentBytes } from '../../lib/host/app/room.ts'
import { runBounded, type Ran } from '../../lib/host/bounded.ts'
import { startTime } from '../../lib/host/launcher/pids.ts'
import { later } from './rig.ts'
import { signalGroup } from '../../lib/host/signal-group.ts'

const isRoot = process.getuid?.() === 0
const bounds = { cwd: '/', env: { PATH: '/usr/bin:/bin' }, timeMs: 60_000 }
const app = { name: 'app', uid: 4711, gid: 4712 }

/** Programs of a release that run beside its app: probes, and who says how much depends on it. */
const who = ['/bin/sh', '-c', 'id -u; id -G; grep NoNewPrivs /proc/self/status']

test('a program of a release has the rights of its app, not ours', { skip: !isRoot }, async (t) => {
  const { end, said } = await new AppPrograms(app).run(who, bounds)
  t.is(end.exit, 0)
  const [uid, groups, gains] = said.split('\n')
  t.alike([uid, groups], ['4711', '4712'])
  t.is(gains?.split('\t')[1], '1', 'and no way to new ones')
  const folder = await mkdtemp(join(tmpdir(), 'upswell-key-'))
  await chmod(folder, 0o700)
  await writeFile(join(folder, 'key'), 'secret')
  const reads = await new AppPrograms(app).run(['/bin/cat', join(folder, 'key')], bounds)
  t.not(reads.end.exit, 0, 'a key of the daemon is out of its reach')
  t.absent(reads.said.includes('secret'))
})

test('what a program leaves behind ends with it, and a flood or a hang ends it', async (t) => {
  const left = await runBounded(['/bin/sh', '-c', 'sleep 600 & echo $!'], bounds)
  t.is(left.end.exit, 0)
  while (startTime(Number(left.said)) !== null) await later(5)
  t.pass('its child is gone')
  const flood = await runBounded(['/bin/sh', '-c', 'yes'], bounds)
  t.ok(flood.end.overflowed)
  const hang = await runBounded(['/bin/sh', '-c', 'sleep 600'], { ...bounds, timeMs: 50 })
  t.ok(hang.end.timedOut)
  t.is((await runBounded(['/no/such/program'], bounds)).end.exit, 127)
})

test('a number from 0 to 100 in the last line is an answer, everything else is none', (t) => {
  const ended = { exit: 0, signal: null, timedOut: false, overflowed: false, hasResult: null }
  const ran = (said: string, end: Partial<Ran['end']> = {}): Ran => ({
    end: { ...ended, ...end },
    said
  })
  t.is(burdenIn(ran('0\n')), 0)
  t.is(burdenIn(ran('(node) a warning\n100\n')), 100)
  for (const said of ['', '101', '-1', '4.5', 'much', '0x10', '5 6']) {
    t.is(burdenIn(ran(said)), null, `"${said}"`)
  }
  for (const end of [{ exit: 1 }, { exit: null, signal: 'SIGKILL' }, { timedOut: true }]) {
    t.is(burdenIn(ran('5', end)), null)
  }
})

test('memory for another version is measured by what the one that runs holds', async (t) => {
  const child = spawn('/bin/sh', ['-c', 'sleep 600 & sleep 600'], { detached: true })
  await once(child, 'spawn')
  t.teardown(() => signalGroup(child.pid ?? 0, 'SIGKILL'))
  const held = await residentBytes(child.pid ?? 0)
  t.ok(held > 0 && held < 1e9, `${held} bytes in its group`)
  t.is(await residentBytes(2 ** 30), 0, 'one that is gone holds nothing')
  t.absent(await lacksMemory(held))
  t.ok(await lacksMemory(2 ** 52))
})
