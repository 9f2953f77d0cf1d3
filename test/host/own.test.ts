// Which daemon a launcher starts, and what it makes of one that does not stay up.
import test, { type TestContext } from 'brittle'
import { mkdirSync, readFileSync, utimesSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { socketPath } from '../../lib/host/launcher/socket-path.ts'
import { onLines, sendLine } from '../../lib/host/launcher/lines.ts'
import { packagedName } from '../../lib/host/launcher/own/packaged.ts'
import { beginFrom, readPointer } from '../../lib/host/launcher/own/papers.ts'
import { daemonIn } from '../../lib/host/launcher/own/script.ts'
import { Succession } from '../../lib/host/launcher/own/succession.ts'
import { encodePointer, type Pointer } from '../../lib/records/pointer.ts'
import { fromName } from '../../lib/trust/names.ts'

const [one, two] = ['y', 'b'].map((letter) => letter.repeat(51) + 'y') as [string, string]

/** A package whose program judges every folder as `verdict` says. */
function layPackage(root: string, verdict = 0): string {
  for (const name of ['bin', 'lib/deep']) mkdirSync(join(root, 'dist', name), { recursive: true })
  const script = join(root, 'dist/bin/ota-node.js')
  writeFileSync(script, `process.exitCode = ${verdict}\n`)
  writeFileSync(join(root, 'dist/lib/deep/part.js'), 'export {}\n')
  return script
}

function layVersion(home: string, release: string, start: unknown = ['node', 'd.js']): string {
  const tree = join(home, 'versions', release)
  mkdirSync(tree, { recursive: true })
  writeFileSync(join(tree, 'ota.json'), JSON.stringify({ start }))
  writeFileSync(join(tree, 'd.js'), '')
  return tree
}

interface Stage {
  readonly home: string
  readonly script: string
  readonly exchanges: () => number
  readonly own: Succession
}

async function open(t: TestContext, pointer: Partial<Pointer> | null, verdict = 0): Promise<Stage> {
  const root = await t.tmp()
  const [script, home] = [layPackage(root, verdict), join(root, 'self')]
  mkdirSync(home)
  beginFrom(home, await packagedName(script, '1.0.0'))
  const whole = { v: 1, seq: 2, op: 1, release: one, gen: '0-1', phase: 'committed', prev: null }
  if (pointer !== null) {
    writeFileSync(join(home, 'current'), encodePointer({ ...whole, ...pointer } as Pointer))
  }
  let exchanges = 0
  const own = new Succession({
    home,
    own: { script, version: '1.0.0' },
    log: () => undefined,
    exchange: () => exchanges++,
    starts: () => 1,
    isBusy: () => false
  })
  await own.open()
  t.teardown(() => own.close())
  return { home, script, exchanges: () => exchanges, own }
}

const words = (script: string): string[] => ['node', script, 'daemon']

test('the installed daemon is named by its bytes and its version, never by times', async (t) => {
  const script = layPackage(await t.tmp())
  const name = await packagedName(script, '1.0.0')
  t.is(fromName(name).byteLength, 32, 'it can stand where the name of a release does')
  utimesSync(script, 1, 1)
  t.is(await packagedName(script, '1.0.0'), name)
  t.not(await packagedName(script, '1.0.1'), name)
  writeFileSync(script, 'process.exitCode = 1\n')
  t.not(await packagedName(script, '1.0.0'), name)
})

test('a package that was installed since wins over what its network had brought', async (t) => {
  const { home } = await open(t, {})
  t.absent(beginFrom(home, readFileSync(join(home, 'packaged'), 'utf8').trim()), 'the same one')
  t.is(readPointer(home)?.release, one)
  t.ok(beginFrom(home, two), 'another one')
  t.is(readPointer(home), null, 'all begins anew from it')
})

test('a tree holds a daemon if its start line names a script of its own', async (t) => {
  const home = await t.tmp()
  t.ok(daemonIn(layVersion(home, one))?.endsWith('d.js'))
  const others = [['sh', 'd.js'], ['node'], ['node', '../d.js'], ['node', '/bin/sh'], 'node d.js']
  for (const start of [...others, ['node', 'd.js', 'more'], ['node', 'gone.js'], null]) {
    t.is(daemonIn(layVersion(home, two, start)), null, JSON.stringify(start))
  }
  t.is(daemonIn(join(home, 'nowhere')), null)
})

test('one that fails makes place for the one before, and that for the installed', async (t) => {
  const prev = { release: two, gen: '0-1', back: 'code' } as const
  const { home, own, script } = await open(t, { prev })
  const trees = [one, two].map((release) => join(layVersion(home, release), 'd.js'))
  t.alike(await own.program(words(script)), words(trees[0]!))
  t.ok(own.started(100), 'it has to prove itself')
  t.absent(own.exited(false, 0))
  t.absent(own.exited(false, 100_000), 'twice it took no control')
  t.ok(own.exited(false, 200_000))
  t.alike(await own.program(words(script)), words(trees[1]!))
  for (const ms of [0, 1_000]) {
    own.started(101)
    own.greeted()
    t.absent(own.exited(false, ms))
  }
  own.started(102)
  own.greeted()
  t.ok(own.exited(false, 2_000), 'three ends in a minute, though it took control each time')
  t.alike(await own.program(words(script)), words(script))
  t.absent(own.started(103), 'the last resort is not judged')
  for (const ms of [0, 1, 2, 3]) t.absent(own.exited(true, ms), 'and nothing takes its place')
})

test('one that cannot read its configuration is not started again', async (t) => {
  const { home, own, script } = await open(t, {})
  layVersion(home, one)
  await own.program(words(script))
  own.started(100)
  t.ok(own.exited(true, 0))
  t.alike(await own.program(words(script)), words(script))
})

test('on trial the one before is started, which counts the starts of the other', async (t) => {
  const prev = { release: two, gen: '0-1', back: 'code' } as const
  const { home, own, script } = await open(t, { phase: 'trial', prev })
  const tree = layVersion(home, two)
  t.alike(await own.program(words(script)), words(join(tree, 'd.js')))
})

test('a damaged folder or pointer leads to the installed daemon', async (t) => {
  const damaged = await open(t, {}, 1)
  layVersion(damaged.home, one)
  t.alike(await damaged.own.program(words(damaged.script)), words(damaged.script))
  const lost = await open(t, null)
  t.alike(await lost.own.program(words(lost.script)), words(lost.script))
})

test('its conductor asks for the next one in the words of any launcher', async (t) => {
  const { home, own, script, exchanges } = await open(t, null)
  await own.program(words(script))
  own.started(100)
  const socket = connect(socketPath(join(home, 'run'), 'launcher.sock'))
  t.teardown(() => socket.destroy())
  const heard: Record<string, unknown>[] = []
  let wake: (() => void) | null = null
  onLines(socket, (line) => (heard.push(line), wake?.()))
  const until = async (fits: (line: Record<string, unknown>) => boolean) => {
    while (!heard.some(fits)) await new Promise<void>((resolve) => (wake = resolve))
    return heard.find(fits)
  }
  const ask = async (id: number, verb: string, more: object = {}) => {
    sendLine(socket, { ...more, id, do: verb })
    return await until((line) => line['id'] === id)
  }
  const run = { release: one, gen: '0-1', argv: ['node'], cwd: home }
  const hello = await ask(1, 'hello', { proto: [1, 1] })
  t.is((hello?.['slots'] as { a: { pid: number } } | undefined)?.a.pid, 100)
  await ask(2, 'end', { slot: 'a' })
  t.ok(await until(({ what }) => what === 'ended'), 'to its conductor it is gone')
  t.is(exchanges(), 0, 'the process goes on')
  await ask(3, 'spawn', { slot: 'b', run })
  t.is(exchanges(), 1)
  t.is((await ask(4, 'signal', { slot: 'b', sig: 'SIGKILL' }))?.['ok'], false)
  const tree = layVersion(home, one)
  t.alike(await own.program(words(script)), words(join(tree, 'd.js')))
  own.started(101)
  t.ok(own.exited(true, 0))
  await own.program(words(script))
  await ask(5, 'spawn', { slot: 'b', run })
  t.ok(await until(({ what }) => what === 'spawn-failed'), 'it had its chance')
  t.is(exchanges(), 1)
})
