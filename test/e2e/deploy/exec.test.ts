// `ota-node exec`, the link to the current release, and who can read a private one.
import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import test, { type TestContext } from 'brittle'
import { listFiles } from '../../../scripts/package/files.ts'
import { runtimeFolder } from '../../../lib/host/container/job.ts'
import { Launcher } from '../../../lib/host/launcher/launcher.ts'
import { createHome, outputAs } from '../../../lib/host/sandbox/privileges/home-access.ts'
import { runningSince } from '../../../lib/host/system/proc.ts'
import { openNode } from '../../support/host/container-node.ts'
import { cannotRunContainers } from '../../support/host/image-tree.ts'
import { makeTree } from '../../support/host/launcher-rig.ts'
import { local } from '../../support/host/test-host.ts'
import { TestDaemon } from '../../support/host/test-daemon.ts'
import { enterOwnNetwork } from '../../support/own-network.ts'
import { binPath } from '../../support/paths.ts'
import { skipWithout } from '../../support/programs.ts'

const isRoot = process.getuid?.() === 0
const slow = { timeout: 180_000 }
const containers = { ...slow, skip: cannotRunContainers || !enterOwnNetwork(['mount']) }
const app = isRoot ? { name: '4711:4712', uid: 4711, gid: 4712 } : null
const stranger = { name: 'stranger', uid: 4713, gid: 4714 }
const id = (letter: string): string => letter.repeat(52)

/** Prints the name of a new terminal, and runs Node there. */
function inTerminal(args: readonly string[]) {
  const line = `tty; ${[process.execPath, ...args].map((word) => `'${word}'`).join(' ')}`
  return spawnSync('/usr/bin/script', ['-qec', line, '/dev/null'], { stdio: ['ignore', 'pipe'] })
}

/** Runs Node on a terminal that closes after the word `started`. Prints how Node ends. */
const hangUp = `import os, pty, sys
pid, fd = pty.fork()
if pid == 0: os.execv(sys.argv[1], sys.argv[1:])
seen = b''
while b'started' not in seen: seen += os.read(fd, 999)
os.close(fd)
print(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))`

/** The command takes its time over the hangup, and then writes the file `mark`. */
async function afterHangup(args: readonly string[], mark: string): Promise<string> {
  const script = `trap 'sleep 0.3; echo > ${mark}; exit' HUP; echo started; while :; do sleep 0.1; done`
  const argv = ['-c', hangUp, process.execPath, ...args, script]
  return (await promisify(execFile)('python3', argv)).stdout
}

/** `open` starts a daemon, which knows the releases `x`, `y` and `z`. */
async function createNode(t: TestContext, data = false) {
  const folder = await t.tmp()
  fs.chmodSync(folder, 0o711)
  const [home, tree] = [join(folder, 'home'), join(folder, 'tree')]
  await createHome(home)
  await makeTree(tree, 'good', { env: { DATABASE: 'shop' }, handover: { warm: 0, observe: 0 } })
  const dataRelease = { ota: 1, name: 'data', version: '1.0.0' }
  if (data) fs.writeFileSync(join(tree, 'ota.json'), JSON.stringify(dataRelease))
  const launcher = new Launcher({ home, user: app, daemon: ['sleep', '600'] }, () => undefined)
  await launcher.start()
  t.teardown(async () => await launcher.stop(), { order: 10 })
  let daemon: TestDaemon | null = null
  t.teardown(async () => await daemon?.close(), { order: 1 })
  return {
    home,
    async open(isPrivate: boolean): Promise<TestDaemon> {
      await daemon?.close()
      const release = { folder: tree, kind: 'code', isPrivate } as const
      const laid = new Map(['x', 'y', 'z'].map((letter) => [id(letter), release]))
      const env = { SECRET: "it's" }
      daemon = await TestDaemon.open(home, { laid, user: app, local: { ...local, env } })
      return daemon
    },
    async install(letter: string): Promise<void> {
      await daemon!.upgradeTo(id(letter))
      await daemon!.until(({ op, pointer }) => op === null && pointer?.release === id(letter))
      await daemon!.deployer.idle()
    },
    argv: (...args: string[]) => ['--', binPath('ota-node'), 'exec', '--home', home, ...args]
  }
}

test('a command runs as the app does, and outlives upgrades', slow, async (t) => {
  const node = await createNode(t)
  const run = (input: string, ...args: string[]): string => {
    const env = { OWN: 'leaked' }
    const { status, stdout } = spawnSync(process.execPath, node.argv(...args), { input, env })
    return `${status} ${String(stdout)}`
  }
  t.is(run('', 'true'), '4 ', 'nothing is installed')
  const daemon = await node.open(false)
  await node.install('x')
  const print = 'echo "$(id -u) $PWD $DATABASE $SECRET $OWN $(cat) $0 $1"; exit 7'
  const expected = `${app?.uid ?? process.getuid?.()} ${node.home}/versions/${id('x')} shop it's`
  t.is(run('in', 'sh', '-c', print, '--json', '--help'), `7 ${expected}  in --json --help\n`)
  t.is(run('', '--', 'sh', '-c', 'kill -9 $$'), '137 ')
  t.is(run('', 'no-such-program'), '127 ')
  t.is(run('', '--json', 'echo', '{tree}/a'), '0 {tree}/a\n', 'the warning is not in the output')
  t.is(run('', '--expand', 'echo', '{tree}/a'), `0 ${node.home}/versions/${id('x')}/a\n`)
  t.is(run('', '--timeout', '1s', 'sleep', '600'), '75 ')

  const shown = inTerminal(node.argv('sh', '-c', 'tty; : </dev/tty; exit 3'))
  const terminals = new Set(String(shown.stdout).match(/\/dev\/pts\/\d+/g))
  t.alike([shown.status, terminals.size], [3, 2], "it has a terminal, and not the operator's")

  const script = 'trap "cat ota.json; exit 9" TERM; echo started; while :; do sleep 0.1; done'
  const child = spawn(process.execPath, node.argv('sh', '-c', script))
  t.teardown(() => void child.kill('SIGTERM'))
  await once(child.stdout, 'readable')
  await node.install('y')
  await node.install('z')
  t.is(fs.readlinkSync(join(node.home, 'release')), `versions/${id('z')}`)
  child.kill('SIGTERM')
  const [output, exit] = await Promise.all([text(child.stdout), once(child, 'exit')])
  t.alike([output.includes('DATABASE'), exit[0]], [true, 9], 'its files were kept')
  await daemon.deployer.folders.keepOnly([id('z')])
  t.absent(fs.existsSync(daemon.deployer.home.tree(id('x'))), 'until it has ended')
})

test('a command ends with its terminal, and leaves no file', slow, async (t) => {
  if (skipWithout(t, 'python3')) return
  const node = await createNode(t)
  await node.open(false)
  await node.install('x')
  const folder = await t.tmp()
  fs.chmodSync(folder, 0o777)
  t.is(await afterHangup(node.argv('sh', '-c'), join(folder, 'mark')), '-1\n')
  t.alike(
    [fs.readdirSync(folder), fs.readdirSync(join(node.home, 'run', 'commands'))],
    [['mark'], []]
  )
  const ignores = `trap '' HUP; echo "pid $$"; exec sleep 600`
  const late = inTerminal(node.argv('--timeout', '3s', 'sh', '-c', ignores))
  const pid = Number(/pid (\d+)/.exec(String(late.stdout))?.[1] ?? 0)
  t.alike([late.status, runningSince(pid)], [75, null], 'the time limit also ends it')
})

test('a private release is closed to other users', { ...slow, skip: !isRoot }, async (t) => {
  const node = await createNode(t)
  /** Tries every file by its name, since the folders cannot be listed. */
  const readable = async (user = stranger): Promise<string> => {
    const files = listFiles(node.home).map((file) => join(node.home, file))
    const shipped = files.filter((file) => !file.includes('/runtime/'))
    const script = 'for file; do if [ -r "$file" ]; then basename "$file"; fi; done'
    return (await outputAs(user, ['sh', '-c', script, 'sh', ...shipped])) ?? 'failed'
  }
  await node.open(false)
  await node.install('x')
  t.ok((await readable()).includes('server.js'), 'a public one is open')
  fs.rmSync(join(node.home, 'release'))
  await node.open(true)
  t.is(await readable(), '', 'an existing home is closed')
  t.ok(fs.existsSync(join(node.home, 'release', 'server.js')), 'and gets the link')
  await node.install('y')
  await node.open(false)
  t.is(await readable(), '', 'also while the statements are missing')
  t.ok((await readable(app!)).includes('server.js'))
})

test('private data is closed, unless it was open before', { ...slow, skip: !isRoot }, async (t) => {
  const node = await createNode(t, true)
  const canRead = async () =>
    (await outputAs(stranger, ['cat', join(node.home, 'data', 'server.js')])) !== null
  t.alike((await node.open(true)).deployer.folders.warnings, [])
  await node.install('x')
  t.absent(await canRead())
  fs.chmodSync(join(node.home, 'versions'), 0o711)
  const { deployer } = await node.open(true)
  await node.install('y')
  t.ok(await canRead())
  t.ok(deployer.folders.warnings[0]?.includes('every user can read'))
})

test('a command of an image runs in a container that outlives the app', containers, async (t) => {
  const node = await openNode(t, { x: {}, y: {} })
  t.is(await node.install('x'), 'installed')
  const exec = ['--', binPath('ota-node'), 'exec', '--home', node.home, 'sh', '-c']
  const script = 'echo started; read line; echo "$line $(id -u) $PWD $COLOUR" $(cat log); exit 7'
  const child = spawn(process.execPath, [...exec, script, '--env-file=none'])
  t.teardown(() => void child.kill('SIGTERM'))
  await once(child.stdout, 'readable')
  t.is(await node.install('y'), 'installed')
  child.stdin.end('in\n')
  const [output, exit] = await Promise.all([text(child.stdout), once(child, 'exit')])
  t.alike([output, exit[0]], ['started\nin 1234 /data blue x y\n', 7])
  t.is(inTerminal([...exec, ': </dev/tty && exit 3']).status, 3)
})

test("a command of an image leaves the caller's streams as they are", containers, async (t) => {
  if (skipWithout(t, 'python3')) return
  const node = await openNode(t, { x: {} })
  t.is(await node.install('x'), 'installed')
  const cwd = await t.tmp()
  const exec = ['--', binPath('ota-node'), 'exec', '--home', node.home, 'sh', '-c']
  const run = async (script: string, input = ''): Promise<string> => {
    const args = ['-c', `run() { "$0" "\${exec[@]}" "$1"; }; exec=("$@"); ${script}`]
    const call = promisify(execFile)('bash', [...args, process.execPath, ...exec], { cwd })
    call.child.stdin?.end(input)
    return (await call).stdout
  }
  const files = `umask 77; seq 100000 > in; mkfifo fifo; cat fifo > out &
    run 'cat /dev/stdin; chmod 777 /dev/stdin /dev/stdout /dev/stderr' < in > fifo 2> log; wait
    cmp in out && stat -c '%u %a' in fifo log | uniq`
  t.is(await run(files), '0 600\n')
  const skips = "run 'echo a; echo b >&2; echo c' 2>&1; run 'head -n 1'"
  t.is(await run(`{ ${skips}; } < in`), 'a\nb\nc\n1\n', 'unread input stays in a file')
  t.is(await run('seq 2 | { run :; cat; stat -Lc %u /dev/stdin; }'), '1\n2\n0\n', 'in a pipe')
  t.is(await run('run :; cat', 'kept'), 'kept', 'and in a socket')
  const onTerminal = `stat -c 'was %u %a' $(tty); "$0" "$@" 'test -t 0 && echo typed; chown 1 /dev/stdin' | cat
    stat -c 'is %u %a' $(tty)`
  fs.writeFileSync(join(cwd, 'script'), onTerminal)
  const line = `script -qec "sh -c \\"\\$(cat script)\\" '$0' \${exec[*]@Q}" /dev/null`
  t.ok(
    /was (0 \d+)\s.*typed\s.*is \1\s/s.test(await run(line)),
    'a terminal that is only the input'
  )
  const failures = "run 'echo a' > /dev/full; echo $?; run yes | head -n 1; echo $PIPESTATUS"
  t.is(await run(failures), '1\ny\n141\n')

  t.is(await afterHangup(exec, '/data/mark'), '-1\n')
  t.is(await node.get('/mark'), '\n', 'the command has handled the hangup')
  const folders = [runtimeFolder(node.home), join(node.home, 'containers', 'writable')]
  const left = folders.flatMap((folder) => fs.readdirSync(folder))
  t.alike(
    left.filter((name) => name.startsWith('exec')),
    []
  )
})
