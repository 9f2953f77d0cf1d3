// `ota-node exec`, the link to the current release, and who can read a private one.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import test, { type TestContext } from 'brittle'
import { Launcher } from '../../../lib/host/launcher/launcher.ts'
import { createHome, outputAs } from '../../../lib/host/sandbox/privileges/home-access.ts'
import { openNode } from '../../support/host/container-node.ts'
import { cannotRunContainers } from '../../support/host/image-tree.ts'
import { makeTree } from '../../support/host/launcher-rig.ts'
import { local } from '../../support/host/test-host.ts'
import { TestDaemon } from '../../support/host/test-daemon.ts'
import { enterOwnNetwork } from '../../support/own-network.ts'
import { binPath } from '../../support/paths.ts'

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

test('a private release is closed to other users', { ...slow, skip: !isRoot }, async (t) => {
  const node = await createNode(t)
  /** Tries every file by its name, since the folders cannot be listed. */
  const readable = async (user = stranger): Promise<string> => {
    const entries = fs.readdirSync(node.home, { recursive: true, withFileTypes: true })
    const files = entries.flatMap((one) => (one.isFile() ? [join(one.parentPath, one.name)] : []))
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
