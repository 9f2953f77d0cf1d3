// Real containers under runc, without a launcher or a daemon.
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { MIB } from '../../../../lib/core/base/units.ts'
import { containerObstacle } from '../../../../lib/host/container/check.ts'
import { execInContainer, runInContainer } from '../../../../lib/host/container/command.ts'
import { containerCommand } from '../../../../lib/host/container/helper.ts'
import {
  bundleFolder,
  containerId,
  runtimeFolder,
  type ContainerJob
} from '../../../../lib/host/container/job.ts'
import { useLayer } from '../../../../lib/host/container/layer.ts'
import {
  containerOomCause,
  removeAbandoned,
  removeContainer
} from '../../../../lib/host/container/remove.ts'
import { readState } from '../../../../lib/host/container/runtime.ts'
import { stopDescendants } from '../../../../lib/host/launcher/process/stop.ts'
import { newProcessTag } from '../../../../lib/host/system/process-tag.ts'
import { noLimits } from '../../../../lib/host/sandbox/privileges/limits.ts'
import { readChildren, readStat } from '../../../../lib/host/system/proc.ts'
import {
  busyboxFiles,
  cannotRunContainers as skip,
  imageTime,
  writeImageTree,
  type ImageFiles
} from '../../../support/host/image-tree.ts'
import { skipWithout } from '../../../support/programs.ts'
import { removeTree } from '../../../support/remove-tree.ts'

const asRoot = { user: '', workdir: '/', volumes: [], stopSignal: 'SIGTERM' }

function createJob(t: TestContext, files: ImageFiles = {}): ContainerJob & { state: string } {
  const home = fs.mkdtempSync(join(tmpdir(), 'a:b,c "d\\ é='))
  const state = join(home, 'state', '0-1')
  for (const path of [state, join(home, 'config')]) fs.mkdirSync(path, { recursive: true })
  writeImageTree(join(home, 'versions', 'r1'), { ...busyboxFiles(), ...files })
  t.teardown(async () => {
    await removeAbandoned(home)
    removeTree(runtimeFolder(home))
    removeTree(home)
  })
  const settings = { limits: noLimits, umask: 0o022, descriptors: 0, configGroup: null }
  return { home, name: 'a', release: 'r1', image: asRoot, state, ...settings }
}

async function sh(job: ContainerJob, script: string, env = {}): Promise<string> {
  const { output } = await runInContainer(job, ['sh', '-c', script], { env, timeMs: 60_000 })
  return output.trim()
}

/** Resolves once the script has printed something. */
async function start(job: ContainerJob, script: string) {
  const { argv, env } = containerCommand(job, ['sh', '-c', script], {})
  const [program = '', ...args] = argv
  const child = spawn(program, args, { env, stdio: ['ignore', 'pipe', 'inherit'] })
  const exited = once(child, 'exit')
  await Promise.race([once(child.stdout, 'data'), exited])
  return { child, exited }
}

function diskBytes(path: string): number {
  return Number.parseInt(execFileSync('du', ['-s', '-B1', path], { encoding: 'utf8' }))
}

test('the image has its metadata, and its signed files stay as they are', { skip }, async (t) => {
  const long = `${'d'.repeat(200)}/${'e'.repeat(200)}`
  const job = createJob(t, {
    'app/big': { text: 'x'.repeat(8 * MIB), uid: 1234, mode: 0o640 },
    'app/same': { hardlink: 'app/big' },
    'app/odd:\u00ff': { text: 'odd', storedAs: '%1' },
    'app/odd:2': { text: '', storedAs: '%2' },
    'app/link': { symlink: '/app/big', uid: 7 },
    [long]: { text: 'long' },
    long: { hardlink: long },
    empty: { folder: true, uid: 5, mode: 0o1770 }
  })
  const rootfs = join(job.home, 'versions', 'r1', 'rootfs')
  const listing = (): string =>
    execFileSync('find', [rootfs, '-printf', '%p %m %U %s %C@\n'], { encoding: 'utf8' })
  const before = listing()
  const inspect = `cd /app; stat -c '%u %a %Y' . big /empty link; stat -c %h same; cat odd* /long; ls / | grep %`
  const expected = ['0 755', '1234 640', '5 1770', '7 777'].map((text) => `${text} ${imageTime}`)
  const description = [...expected, '2', 'oddlong'].join('\n')
  t.is(
    await sh(
      job,
      `${inspect}; for name in odd*; do echo changed > $name; done; rm big; chmod 0 /empty`
    ),
    description
  )
  t.is(
    await sh(job, 'mv /app/same /moved; chown 1 /moved; tail -c 2 /moved /app/big | tr -cd x'),
    'xxxx'
  )
  t.is(listing(), before)
  t.ok(diskBytes(join(job.home, 'containers')) < MIB, 'no second copy')
  t.alike(fs.readdirSync(join(job.home, 'containers', 'writable')), [])

  const layers = join(job.home, 'containers', 'layers', 'r1')
  const inUse = await useLayer(job.home, 'r1')
  fs.chmodSync(rootfs, 0o555)
  t.is(await sh(job, inspect), description, 'a repair of the tree renews the layer')
  t.ok(fs.existsSync(inUse.folders[0]), 'and keeps the one in use')
  inUse.close()
  const current = await useLayer(job.home, 'r1')
  current.close()
  t.is(fs.readdirSync(layers).length, 2, 'until it is free')
})

test('metadata is not applied through a symlink in the signed tree', { skip }, async (t) => {
  const job = createJob(t, { 'app/file': { text: '', uid: 1234 } })
  const app = join(job.home, 'versions', 'r1', 'rootfs', 'app')
  fs.renameSync(app, join(job.home, 'outside'))
  fs.symlinkSync(join(job.home, 'outside'), app)
  await t.exception(useLayer(job.home, 'r1'), /"app" is not a folder/)
  t.is(fs.statSync(join(job.home, 'outside', 'file')).uid, 0)
})

test('a container has few privileges and no host files', { skip }, async (t) => {
  const job = createJob(t)
  fs.writeFileSync(join(job.home, 'config', 'secret'), 'hidden\n')
  const script = `
    grep -E '^(CapBnd|NoNewPrivs|Seccomp):' /proc/self/status | cut -f2
    ls /; cat /upswell/config/secret; wc -c < /proc/keys; echo "$LD_PRELOAD $NODE_OPTIONS"
    for try in 'unshare -U true' 'mknod /tmp/null c 1 3' 'touch /upswell/config/new'
    do $try 2>/dev/null || echo refused; done
    su web -c 'touch /dev/shm/file /tmp/file && grep -q localhost /etc/hosts && id -u >/dev/stdout'`
  const env = { LD_PRELOAD: '', NODE_OPTIONS: '--no-such-option' }
  const lines = (await sh(job, script, env)).split('\n').filter((line) => !line.startsWith('lib'))
  t.is(
    lines.join(' '),
    '00000000000005eb 1 2 bin dev etc proc sys tmp upswell hidden 0  --no-such-option ' +
      'refused refused refused 1234'
  )
  const programs = (await sh(job, 'cat /proc/[0-9]*/comm')).split('\n')
  const host = fs.readFileSync('/proc/self/comm', 'utf8').trim()
  t.ok(programs.length < 5 && !programs.includes(host), `no host process: ${programs.join(' ')}`)
  t.is(await containerObstacle(job.home), null)
})

test("volumes are seeded once, with the image's owner", { skip }, async (t) => {
  const base = createJob(t, {
    'srv/data': { folder: true, uid: 1234, mode: 0o750 },
    'srv/data/seed': { text: 'first\n', uid: 1234 },
    data: { symlink: '/srv/../../srv/data' }
  })
  const job = { ...base, image: { ...asRoot, user: 'web', volumes: ['/data', '/var/new'] } }
  const script = `echo more >> /data/seed; touch /var/new/a /upswell/state/b; cat /data/seed`
  t.is(await sh(job, `id -G; echo $HOME; ${script}`), '1234 77\n/home/web\nfirst\nmore')
  t.is(await sh(job, script), 'first\nmore\nmore')
  const volumes = join(job.state, 'image-volumes')
  const describe = (path: string): string => {
    const { uid, mode } = fs.statSync(join(volumes, path))
    return `${uid} ${(mode & 0o777).toString(8)}`
  }
  t.alike(['', 'data', 'var/new/a'].map(describe), ['0 700', '1234 750', '1234 644'])

  fs.rmSync(join(volumes, 'data'), { recursive: true })
  fs.symlinkSync(job.home, join(volumes, 'data'))
  t.ok(/"data" in the path of a volume is a link/.test(await sh(job, 'ls /data')))
})

test('signals and exit codes are those of a process', { skip }, async (t) => {
  const job = createJob(t)
  const plain = await start(job, 'echo up; exec sleep 100')
  plain.child.kill('SIGTERM')
  t.alike(await plain.exited, [null, 'SIGTERM'], 'a program without a handler stops')

  const server = `trap 'sleep 0.2; exit 7' WINCH; echo up; while :; do sleep 0.1; done`
  const image = { ...asRoot, stopSignal: 'SIGWINCH' }
  const wrapped = await start({ ...job, image }, `sh -c "${server}"; exit $?`)
  wrapped.child.kill('SIGTERM')
  t.alike(await wrapped.exited, [7, null], "a server behind a script gets the image's signal")
})

test('commands run inside, and a killed starter leaves nothing behind', { skip }, async (t) => {
  const job = createJob(t)
  const { child, exited } = await start(job, 'echo up | tee /tmp/mark; exec sleep 100')
  const exec = async (script: string, timeMs = 30_000) =>
    await execInContainer(job, ['sh', '-c', script], { timeMs })
  const { end, output } = await exec('cat /tmp/mark; exit 3')
  t.alike([end.exit, output], [3, 'up\n'])
  t.ok((await exec('exec sleep 77', 1_500)).end.timedOut)
  t.is((await exec('ps | grep -c "sleep 7[7]"')).output, '0\n', 'a late probe is killed')
  const tag = newProcessTag()
  const detached = ['sh', '-c', 'setsid sleep 78 >/dev/null 2>&1 & sleep 0.2']
  await execInContainer(job, detached, { timeMs: 30_000, tag })
  t.is((await exec('ps | grep -c "sleep 7[8]"')).output, '1\n')
  await stopDescendants(tag, 0)
  t.is((await exec('ps | grep -c "sleep 7[8]"')).output, '0\n', 'a helper is found by its tag')

  const [init = NaN] = readChildren(child.pid ?? NaN)
  await removeAbandoned(job.home)
  t.ok(readStat(init)?.isRunning, 'a container with a starter is left alone')
  child.kill('SIGKILL')
  await exited
  await removeAbandoned(job.home)
  t.absent(readStat(init)?.isRunning)
  t.alike(fs.readdirSync(join(job.home, 'containers', 'writable')), [])
  t.absent(fs.readFileSync('/proc/self/mountinfo', 'utf8').includes(runtimeFolder(job.home)))

  const stray = await start(job, 'echo up; exec sleep 100')
  await removeAbandoned(job.home, ['a'])
  t.alike(await stray.exited, [null, 'SIGKILL'], 'a new launcher ends one that it has no record of')
})

test('limits apply to the whole container', { skip }, async (t) => {
  const job = { ...createJob(t), limits: { memory: 32 * MIB, pids: 20, nofile: 99 } }
  const script = '[ $(ulimit -n) = 99 ] && exec dd if=/dev/zero of=/dev/null bs=2000M count=1'
  const { exited } = await start(job, script)
  t.alike(await exited, [null, 'SIGKILL'])
  t.is(await containerOomCause(job), 'own')
  await removeContainer(job)
  t.absent(await containerOomCause(job))
})

test('a cgroup that is removed while it is read shows no memory limit hit', { skip }, async (t) => {
  const job = { ...createJob(t), limits: { ...noLimits, memory: 32 * MIB } }
  const { exited } = await start(job, 'exec dd if=/dev/zero of=/dev/null bs=2000M count=1')
  await exited
  const runc = join(bundleFolder(job), 'runc', containerId(job))
  const group = (await readState(job))?.cgroups.find((path) => fs.existsSync(`${path}/memory.stat`))
  const file = fs.openSync(`${group}/cgroup.procs`, 'r')
  t.teardown(() => fs.closeSync(file))
  await removeContainer(job)

  // The descriptor of a removed cgroup's file answers with ENODEV, not ENOENT.
  const removed = join(job.home, containerId(job))
  for (const folder of [removed, runc]) fs.mkdirSync(folder, { recursive: true })
  fs.symlinkSync(`/proc/self/fd/${file}`, join(removed, 'memory.events'))
  fs.writeFileSync(join(runc, 'state.json'), JSON.stringify({ cgroup_paths: { removed } }))
  t.absent(await containerOomCause(job))
})

/** A command prefix, whose script changes the mounts that the container's starter sees. */
const behind = (script: string): readonly string[] => [
  'unshare',
  '--mount',
  'sh',
  '-ec',
  `${script}; exec "$@"`,
  'sh'
]

test('a container runs without a limit that the kernel lacks, and says so', { skip }, async (t) => {
  const job = { ...createJob(t), limits: { ...noLimits, memory: 32 * MIB } }
  const hide = `cd /sys/fs/cgroup
    if [ -d memory ]; then umount memory; else mount --bind /dev/null cgroup.controllers; fi`
  const bounds = { env: {}, timeMs: 60_000 }
  const { end, output } = await runInContainer(job, ['echo', 'runs'], bounds, behind(hide))
  t.is(end.exit, 0)
  t.ok(/without its memory limit.*cgroup_enable=memory.*\nruns\n$/.test(output), output)
  t.is(await containerObstacle(job.home, 'limits'), null)
})

/** Exits with the errno of `socketcall(SYS_SOCKET, {AF_INET, SOCK_STREAM, 0})`, or with 0. */
const socketcallSource = `static int args[] = { 2, 1, 0 };
void _start(void) {
  int result;
  __asm__ volatile("int $0x80" : "=a"(result) : "a"(102), "b"(1), "c"(args) : "memory");
  __asm__ volatile("int $0x80" : : "a"(1), "b"(result < 0 ? -result : 0));
}`

test(
  'only an image with 32-bit programs can use socketcall',
  { skip: skip || process.arch !== 'x64' },
  async (t) => {
    if (skipWithout(t, 'gcc')) return
    const file = join(await t.tmp(), 'program')
    const results: string[] = []
    for (const width of ['-m64', '-m32']) {
      const flags = [width, '-static', '-nostdlib', '-fno-pie', '-no-pie', '-xc', '-', '-o', file]
      execFileSync('gcc', flags, { input: socketcallSource })
      const job = createJob(t, { program: { text: fs.readFileSync(file), mode: 0o755 } })
      results.push(await sh(job, '/program; echo $?'))
    }
    t.alike(results, ['1', '0'])
  }
)

test('an installed image starts from a full or read-only home', { skip }, async (t) => {
  const installed = { ...createJob(t), image: { ...asRoot, volumes: ['/data'] } }
  await sh(installed, 'echo kept > /data/file')
  const faults = {
    full: 'head -c 20m /dev/zero > "$1/filler" 2> /dev/null || true',
    'read-only': 'mount -o remount,ro "$1"'
  }
  for (const [name, fault] of Object.entries(faults)) {
    const home = fs.mkdtempSync(join(tmpdir(), 'upswell-'))
    const job = { ...installed, home, state: join(home, 'state', '0-1') }
    const script = 'echo new > /tmp/file; cat /data/file /tmp/file'
    const { argv, env } = containerCommand(job, ['sh', '-c', script], {})
    // As after a power failure, with the layers of the last boot. The runtime's folder is private.
    const prepare = `mount -t tmpfs none /run; mount -t tmpfs -o size=16m none "$1"
      cp -a "$2/." "$1"; mkdir -p "$1/containers/writable/a/upper"; ${fault}; shift 2; "$@" 2>&1`
    const args = ['--mount', 'sh', '-ec', prepare, 'sh', home, installed.home, ...argv]
    const lines = spawnSync('unshare', args, { env, encoding: 'utf8' }).stdout.trim().split('\n')
    fs.rmdirSync(home)
    t.alike(lines.slice(1), ['kept', 'new'], name)
    t.ok(lines[0]?.includes('in memory until it is restarted'), lines[0])
  }
})
