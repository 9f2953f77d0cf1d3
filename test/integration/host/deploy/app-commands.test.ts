/** Helper commands of a release, such as probes: privileges, limits and output. */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmod, mkdtemp, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'brittle'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseResponsibility } from '../../../../lib/host/deploy/supervisor/responsibility-probe.ts'
import { AppCommandRunner } from '../../../../lib/host/sandbox/privileges/app-command-runner.ts'
import {
  lacksMemory,
  residentBytes
} from '../../../../lib/host/deploy/requirements/memory-check.ts'
import { runBounded, type CommandResult } from '../../../../lib/host/system/run-bounded.ts'
import { startTime } from '../../../../lib/host/launcher/process/pid-files.ts'
import { signalGroup } from '../../../../lib/host/system/deliver-signal.ts'
import { detectConfinement, dropPrivileges } from '../../../../lib/host/sandbox/privileges/drop.ts'
import { noLimits } from '../../../../lib/host/sandbox/privileges/limits.ts'

const isRoot = process.getuid?.() === 0
const bounds = { cwd: '/', env: { PATH: '/usr/bin:/bin' }, timeMs: 60_000 }
const app = { name: 'app', uid: 4711, gid: 4712 }

/** Prints the user, groups and no-new-privileges flag. */
const printIdentity = ['/bin/sh', '-c', 'id -u; id -G; grep NoNewPrivs /proc/self/status']

test('a command can open its output streams, and has umask 022', async (t) => {
  const own = process.umask(0o077)
  t.teardown(() => void process.umask(own))
  const runner = new AppCommandRunner(isRoot ? app : null)
  const script = ['/bin/sh', '-ec', 'umask >/dev/stdout; echo error >/dev/stderr']
  const { output } = await runner.run(script, bounds)
  t.alike(output.trim().split('\n').toSorted(), ['0022', 'error'])
  t.ok((await runner.run(script, { ...bounds, umask: 0o027 })).output.includes('0027'))
})

test("a command has the user's supplementary groups", { skip: !isRoot }, async (t) => {
  const folder = await t.tmp()
  await writeFile(join(folder, 'passwd'), 'app:x:4711:4712::/:/bin/false\n')
  await writeFile(join(folder, 'group'), 'serial:x:4713:other,app\n')
  const module = import.meta
    .resolve('../../../../lib/host/sandbox/privileges/app-command-runner.js')
  const code = `
    import { AppCommandRunner } from '${module}'
    const runner = new AppCommandRunner(${JSON.stringify(app)})
    process.stdout.write((await runner.run(['id', '-G'], ${JSON.stringify(bounds)})).output)`
  const script = 'for f in passwd group; do mount --bind $f /etc/$f; done; exec "$@"'
  const node = [process.execPath, '--input-type=module', '-e', code]
  const inNamespace = ['unshare', '--mount', 'sh', '-ec', script, 'sh', ...node]
  t.is((await runBounded(inNamespace, { ...bounds, cwd: folder })).output, '4712 4713\n')
})

test('a release command runs as the app user', { skip: !isRoot }, async (t) => {
  const { end, output } = await new AppCommandRunner(app).run(printIdentity, bounds)
  t.is(end.exit, 0)
  const [uid, groups, noNewPrivs] = output.split('\n')
  t.alike([uid, groups], ['4711', '4712'])
  t.is(noNewPrivs?.split('\t')[1], '1', 'it cannot gain privileges')
  const folder = await mkdtemp(join(tmpdir(), 'upswell-key-'))
  await chmod(folder, 0o700)
  await writeFile(join(folder, 'key'), 'secret')
  const reads = await new AppCommandRunner(app).run(['/bin/cat', join(folder, 'key')], bounds)
  t.not(reads.end.exit, 0, 'the daemon key is not accessible')
  t.absent(reads.output.includes('secret'))
})

test('no wrapper gets the variables of a command, which gets them unchanged', async (t) => {
  const pieces = ["'", '"', '\\', '$x', '${PATH}', '`id`', '\n', ' ', '#', '=', '-i', 'é', '%s', '']
  const values = pieces.flatMap((first) => pieces.map((second) => first + second))
  const env = {
    ...Object.fromEntries(values.map((value, index) => [`V${index}`, value])),
    ...Object.fromEntries(['A', 'B', 'C'].map((name) => [name, 'x'.repeat(60_000)])),
    ...Object.fromEntries(
      ['GCONV_PATH', 'IFS', 'OPTIND', 'UID', 'PATH', 'a.b', '-u'].map((name) => [name, 'secret'])
    )
  }
  const print = [process.execPath, '-p', 'JSON.stringify(process.env)']
  const support = {
    ...(await detectConfinement({ readOnly: true })),
    isRoot: true,
    setpriv: 'drop'
  }
  const wrapped = dropPrivileges(print, { user: app, limits: noLimits, env }, support)
  t.alike(
    Object.keys(wrapped.env).filter((name) => !name.startsWith('OTA_ENV_')),
    ['PATH']
  )
  t.absent(JSON.stringify(wrapped).includes('secret'), 'no value is an argument')
  const [program = '', ...args] = wrapped.argv.slice(wrapped.argv.indexOf('--') + 1)
  const output = execFileSync(program, args, { cwd: '/', env: wrapped.env, encoding: 'utf8' })
  t.alike(JSON.parse(output), { PWD: '/', ...env })
})

test('a command is killed on flood or timeout, and its children with it', async (t) => {
  const left = await runBounded(['/bin/sh', '-c', 'sleep 600 & echo $!'], bounds)
  t.is(left.end.exit, 0)
  while (startTime(Number(left.output)) !== null) await sleep(5)
  t.pass('the child process has exited')
  const flood = await runBounded(['/bin/sh', '-c', 'yes'], bounds)
  t.ok(flood.end.overflowed)
  const hang = await runBounded(['/bin/sh', '-c', 'sleep 600'], { ...bounds, timeMs: 50 })
  t.ok(hang.end.timedOut)
  t.is((await runBounded(['/no/such/program'], bounds)).end.exit, 127)
})

test('responsibility must be an integer from 0 to 100 on the last line', (t) => {
  const ended = { exit: 0, signal: null, timedOut: false, overflowed: false, hasResult: null }
  const ran = (ownEvidence: string, end: Partial<CommandResult['end']> = {}): CommandResult => ({
    end: { ...ended, ...end },
    output: ownEvidence
  })
  t.is(parseResponsibility(ran('0\n')), 0)
  t.is(parseResponsibility(ran('(node) a warning\n100\n')), 100)
  for (const ownEvidence of ['', '101', '-1', '4.5', 'much', '0x10', '5 6']) {
    t.is(parseResponsibility(ran(ownEvidence)), null, `"${ownEvidence}"`)
  }
  for (const end of [{ exit: 1 }, { exit: null, signal: 'SIGKILL' }, { timedOut: true }]) {
    t.is(parseResponsibility(ran('5', end)), null)
  }
})

test('memory for a second version is estimated from the running one', async (t) => {
  const child = spawn('/bin/sh', ['-c', 'sleep 600 & echo; wait'], { detached: true })
  // At `spawn`, the program may not be in memory yet.
  await once(child.stdout, 'data')
  t.teardown(() => signalGroup(child.pid ?? 0, 'SIGKILL'))
  const resident = residentBytes(child.pid ?? 0)
  t.ok(resident > 0 && resident < 1e9, `${resident} bytes in its group`)
  t.is(residentBytes(2 ** 30), 0, 'a missing process uses none')
  t.absent(lacksMemory(resident))
  t.ok(lacksMemory(2 ** 52))
})
