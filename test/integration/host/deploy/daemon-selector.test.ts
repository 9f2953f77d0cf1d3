// Self-update: which daemon the launcher starts, and its fallback when that daemon fails.
import test, { type TestContext } from 'brittle'
import { mkdirSync, readFileSync, utimesSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { onLines, sendLine, socketPath } from '../../../../lib/host/launcher/unix-socket.ts'
import {
  packagedName,
  DaemonSelector
} from '../../../../lib/host/launcher/self-update/daemon-selector.ts'
import {
  resetToPackaged,
  readPointer,
  findDaemonScript
} from '../../../../lib/host/launcher/self-update/home-files.ts'
import { encodePointer, type Pointer } from '../../../../lib/core/records/current-pointer.ts'
import { fromZ32 } from '../../../../lib/core/trust/z32.ts'

const [releaseA, releaseB] = ['y', 'b'].map((letter) => letter.repeat(51) + 'y') as [string, string]

/** Writes a package whose verify command always exits with `verdict`. */
function writePackage(root: string, verdict = 0): string {
  for (const name of ['bin', 'lib/deep']) mkdirSync(join(root, 'dist', name), { recursive: true })
  const script = join(root, 'dist/bin/ota-node.js')
  writeFileSync(script, `process.exitCode = ${verdict}\n`)
  writeFileSync(join(root, 'dist/lib/deep/part.js'), 'export {}\n')
  return script
}

function writeVersion(home: string, release: string, start: unknown = ['node', 'd.js']): string {
  const tree = join(home, 'versions', release)
  mkdirSync(tree, { recursive: true })
  writeFileSync(join(tree, 'ota.json'), JSON.stringify({ start }))
  writeFileSync(join(tree, 'd.js'), '')
  return tree
}

interface Fixture {
  readonly home: string
  readonly script: string
  readonly exchanges: () => number
  readonly own: DaemonSelector
}

async function open(
  t: TestContext,
  pointer: Partial<Pointer> | null,
  verdict = 0
): Promise<Fixture> {
  const root = await t.tmp()
  const [script, home] = [writePackage(root, verdict), join(root, 'self')]
  mkdirSync(home)
  resetToPackaged(home, await packagedName(script, '1.0.0'))
  const whole = {
    v: 1,
    seq: 2,
    op: 1,
    release: releaseA,
    gen: '0-1',
    phase: 'committed',
    prev: null
  }
  if (pointer !== null) {
    writeFileSync(join(home, 'current'), encodePointer({ ...whole, ...pointer } as Pointer))
  }
  let exchanges = 0
  const selector = new DaemonSelector({
    home,
    own: { script, version: '1.0.0' },
    log: () => undefined,
    exchange: () => exchanges++,
    starts: () => 1,
    isBusy: () => false
  })
  await selector.open()
  t.teardown(() => selector.close())
  return { home, script, exchanges: () => exchanges, own: selector }
}

const argv = (script: string): string[] => ['node', script, 'daemon']

test('the packaged daemon is identified by content and version, not mtime', async (t) => {
  const script = writePackage(await t.tmp())
  const name = await packagedName(script, '1.0.0')
  t.is(fromZ32(name).byteLength, 32, 'it has the form of a release name')
  utimesSync(script, 1, 1)
  t.is(await packagedName(script, '1.0.0'), name)
  t.not(await packagedName(script, '1.0.1'), name)
  writeFileSync(script, 'process.exitCode = 1\n')
  t.not(await packagedName(script, '1.0.0'), name)
})

test('a newly installed package overrides earlier self-updates', async (t) => {
  const { home } = await open(t, {})
  t.absent(
    resetToPackaged(home, readFileSync(join(home, 'packaged'), 'utf8').trim()),
    'the same one'
  )
  t.is(readPointer(home)?.release, releaseA)
  t.ok(resetToPackaged(home, releaseB), 'another one')
  t.is(readPointer(home), null, 'the pointer is reset')
})

test('a package upgraded under a running launcher provides the next daemon', async (t) => {
  const { home, own: selector, script } = await open(t, {})
  const updated = join(writeVersion(home, releaseA), 'd.js')
  t.alike(await selector.program(argv(script)), argv(updated))
  writeFileSync(script, '// the next version\n')
  t.alike(await selector.program(argv(script)), argv(script))
  t.is(readPointer(home), null, 'self-update starts over')
})

test('a tree contains a daemon if its start command names a script in the tree', async (t) => {
  const home = await t.tmp()
  t.ok(findDaemonScript(writeVersion(home, releaseA))?.endsWith('d.js'))
  const others = [['sh', 'd.js'], ['node'], ['node', '../d.js'], ['node', '/bin/sh'], 'node d.js']
  for (const start of [...others, ['node', 'd.js', 'more'], ['node', 'gone.js'], null]) {
    t.is(findDaemonScript(writeVersion(home, releaseB, start)), null, JSON.stringify(start))
  }
  t.is(findDaemonScript(join(home, 'nowhere')), null)
})

test('a failing daemon falls back to the previous one, then the packaged one', async (t) => {
  const prev = { release: releaseB, gen: '0-1', back: 'code' } as const
  const { home, own: selector, script } = await open(t, { prev })
  const trees = [releaseA, releaseB].map((release) => join(writeVersion(home, release), 'd.js'))
  t.alike(await selector.program(argv(script)), argv(trees[0]!))
  t.ok(selector.started(100), 'it is monitored')
  t.absent(selector.exited(false, 0))
  t.absent(selector.exited(false, 100_000), 'two exits without a handshake')
  t.ok(selector.exited(false, 200_000))
  t.alike(await selector.program(argv(script)), argv(trees[1]!))
  for (const ms of [0, 1_000]) {
    selector.started(101)
    selector.onHello()
    t.absent(selector.exited(false, ms))
  }
  selector.started(102)
  selector.onHello()
  t.ok(selector.exited(false, 2_000), 'three exits in a minute despite handshakes')
  t.alike(await selector.program(argv(script)), argv(script))
  t.absent(selector.started(103), 'the packaged daemon is not monitored')
  for (const ms of [0, 1, 2, 3]) t.absent(selector.exited(true, ms), 'it has no fallback')
})

test('a daemon gets three starts in its trial, however slowly it crashes', async (t) => {
  for (const phase of ['trial', 'committed'] as const) {
    const { home, own: selector, script } = await open(t, {})
    writeVersion(home, releaseA)
    await selector.program(argv(script))
    writeFileSync(join(home, 'current'), encodePointer({ ...readPointer(home)!, phase }))
    const fallbacks = [0, 45_000, 90_000].map((ms) => {
      selector.started(100)
      selector.onHello()
      return selector.exited(false, ms)
    })
    t.alike(fallbacks, [false, false, phase === 'trial'], phase)
  }
})

test('a daemon that cannot read its configuration is not retried', async (t) => {
  const { home, own: selector, script } = await open(t, {})
  writeVersion(home, releaseA)
  await selector.program(argv(script))
  selector.started(100)
  t.ok(selector.exited(true, 0))
  t.alike(await selector.program(argv(script)), argv(script))
})

test('during a trial the previous daemon starts first, to count boots', async (t) => {
  const prev = { release: releaseB, gen: '0-1', back: 'code' } as const
  const { home, own: selector, script } = await open(t, { phase: 'trial', prev })
  const tree = writeVersion(home, releaseB)
  t.alike(await selector.program(argv(script)), argv(join(tree, 'd.js')))
})

test('a damaged folder or pointer falls back to the installed daemon', async (t) => {
  const damaged = await open(t, {}, 1)
  writeVersion(damaged.home, releaseA)
  t.alike(await damaged.own.program(argv(damaged.script)), argv(damaged.script))
  const lost = await open(t, null)
  t.alike(await lost.own.program(argv(lost.script)), argv(lost.script))
})

test('a daemon swap is requested through the launcher protocol', async (t) => {
  const { home, own: selector, script, exchanges } = await open(t, null)
  await selector.program(argv(script))
  selector.started(100)
  const socket = connect(socketPath(join(home, 'run'), 'launcher.sock'))
  t.teardown(() => socket.destroy())
  const received: Record<string, unknown>[] = []
  let wake: (() => void) | null = null
  onLines(socket, (line) => (received.push(line), wake?.()))
  const until = async (matches: (line: Record<string, unknown>) => boolean) => {
    while (!received.some(matches)) await new Promise<void>((resolve) => (wake = resolve))
    return received.find(matches)
  }
  const ask = async (id: number, verb: string, more: object = {}) => {
    sendLine(socket, { ...more, id, do: verb })
    return await until((line) => line['id'] === id)
  }
  const run = { release: releaseA, gen: '0-1', argv: ['node'], cwd: home }
  const hello = await ask(1, 'hello', { proto: [1, 1] })
  t.is((hello?.['slots'] as { a: { pid: number } } | undefined)?.a.pid, 100)
  await ask(2, 'end', { slot: 'a' })
  t.ok(await until(({ what }) => what === 'ended'), 'the slot is reported as ended')
  t.is(exchanges(), 0, 'the process keeps running')
  await ask(3, 'spawn', { slot: 'b', run })
  t.is(exchanges(), 1)
  t.is((await ask(4, 'signal', { slot: 'b', sig: 'SIGKILL' }))?.['ok'], false)
  const tree = writeVersion(home, releaseA)
  t.alike(await selector.program(argv(script)), argv(join(tree, 'd.js')))
  selector.started(101)
  t.ok(selector.exited(true, 0))
  await selector.program(argv(script))
  await ask(5, 'spawn', { slot: 'b', run })
  t.ok(await until(({ what }) => what === 'spawn-failed'), 'a failed daemon is not retried')
  t.is(exchanges(), 1)
})
