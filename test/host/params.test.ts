import { mkdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { isQuarantined } from '../../lib/cutover/quarantine.ts'
import { Launcher } from '../../lib/host/launcher/main.ts'
import { Conductor, type Laid } from './conductor.ts'
import { ask } from './load.ts'
import { later, makeTree } from './rig.ts'

const idle = [process.execPath, '-e', 'setInterval(() => {}, 60000)']

/** What `fixtures/apps/tunable` answers. */
interface Said {
  readonly pid: number
  readonly greeting: string
  readonly cache: string
  readonly workers: { readonly count: number; readonly starts: number }
}

/** Releases by letter: a first one, others with new parameters, and new code that names none. */
type Plan = Readonly<Record<string, object | 'new code' | 'same code'>>

/** A launcher and a daemon without a network, and how to bring it releases. */
class Bench {
  readonly #path: string
  readonly #laid: ReadonlyMap<string, Laid>
  conductor: Conductor

  private constructor(path: string, laid: ReadonlyMap<string, Laid>, conductor: Conductor) {
    this.#path = path
    this.#laid = laid
    this.conductor = conductor
  }

  static async open(t: TestContext, plan: Plan, change: object = {}): Promise<Bench> {
    const root = await t.tmp()
    const path = join(root, 'home')
    await mkdir(path, { mode: 0o700 })
    const laid = new Map<string, Laid>()
    for (const [letter, params] of Object.entries(plan)) {
      const folder = join(root, letter)
      await makeTree(folder, 'tunable', { version: letter, ...change })
      const file = join(folder, 'params.json')
      const isCode = typeof params === 'string'
      if (params === 'new code') await writeFile(join(folder, 'more.txt'), letter)
      if (isCode) await rm(file)
      else await writeFile(file, JSON.stringify(params))
      const trialMs = 'failing' in Object(params) ? 120_000 : 0
      laid.set(letter.repeat(52), { folder, kind: isCode ? 'code' : 'params', trialMs })
    }
    const launcher = new Launcher({ home: path, daemon: idle, output: 'ignore' }, () => undefined)
    await launcher.start()
    t.teardown(async () => await launcher.stop(), { order: 10 })
    const bench = new Bench(path, laid, await Conductor.open(path, { laid }))
    t.teardown(async () => await bench.conductor.close(), { order: 1 })
    return bench
  }

  /** Takes a release, and waits until it is over, one way or the other. */
  async take(letter: string): Promise<void> {
    await this.conductor.upgradeTo(letter.repeat(52))
    await this.conductor.until(({ op }) => op === null)
  }

  /** The daemon goes and comes again; the app does not notice. */
  async restart(): Promise<void> {
    await this.conductor.close()
    this.conductor = await Conductor.open(this.#path, { laid: this.#laid })
  }

  get running(): string | undefined {
    return this.conductor.state?.pointer?.release.slice(0, 1)
  }

  async said(): Promise<Said> {
    const { listens } = await this.conductor.machine.view()
    const text = await ask(Number(listens['http']?.split(':').at(-1)))
    return JSON.parse(text) as Said
  }
}

test('parameters reach a running app, and stay through restarts of daemon and app', async (t) => {
  const bench = await Bench.open(t, {
    a: { greeting: 'hello' },
    b: { greeting: 'good day' },
    c: 'new code'
  })
  await bench.take('a')
  const first = await bench.said()
  t.is(first.greeting, 'hello')
  await bench.take('b')
  t.is(bench.running, 'b')
  t.alike(await bench.said(), { ...first, greeting: 'good day' }, 'the same process, new words')
  await bench.restart()
  t.alike(await bench.said(), { ...first, greeting: 'good day' })
  process.kill(first.pid, 'SIGKILL')
  await bench.conductor.until(({ slots }) => slots.a?.status === 'starting')
  await bench.conductor.until(({ slots }) => slots.a?.status === 'healthy')
  const second = await bench.said()
  t.not(second.pid, first.pid)
  t.is(second.greeting, 'good day', 'started again it has what is in force')
  await bench.take('c')
  t.is(bench.running, 'c')
  const third = await bench.said()
  t.not(third.pid, second.pid, 'new code starts anew')
  t.is(third.greeting, 'good day', 'and keeps what it does not name')
})

test('what an app refuses, and what makes it ill, is taken back without a restart', async (t) => {
  const bench = await Bench.open(t, {
    a: { greeting: 'hello' },
    b: { greeting: 'hey!' },
    c: { failing: 50, greeting: 'oh' },
    d: { greeting: 'good day' }
  })
  await bench.take('a')
  const first = await bench.said()
  for (const [letter, code] of [
    ['b', 'params'],
    ['c', 'health']
  ] as const) {
    await bench.take(letter)
    const { state } = bench.conductor
    t.ok(state !== null && isQuarantined(state, letter.repeat(52)), letter)
    t.is(state?.quarantine.at(-1)?.code, code)
    t.is(bench.running, 'a')
    t.alike(await bench.said(), first, 'the same process, the old words')
  }
  await bench.take('d')
  t.is((await bench.said()).greeting, 'good day')
  const undo = { tag: 'undo', release: 'd'.repeat(52), atMs: Date.now(), why: 'halted' } as const
  bench.conductor.tell(undo)
  await bench.conductor.until(({ op, pointer }) => op === null && pointer?.release[0] === 'a')
  t.alike(await bench.said(), first, 'the fleet takes it back as it takes back code')
})

test('what must start anew does, and nothing else', async (t) => {
  const bench = await Bench.open(t, {
    a: {},
    b: { workers: 4 },
    c: { workers: 4, cache: 'large' },
    d: { workers: 9 }
  })
  await bench.take('a')
  const first = await bench.said()
  t.alike(first.workers, { count: 1, starts: 1 })
  await bench.take('b')
  t.alike(await bench.said(), { ...first, workers: { count: 4, starts: 2 } }, 'one part')
  await bench.take('c')
  const third = await bench.said()
  t.not(third.pid, first.pid, 'all of it')
  t.alike([third.cache, third.workers.count], ['large', 4])
  // Against the schema: it never gets as far as a turn.
  bench.conductor.tell({ tag: 'want', release: 'd'.repeat(52), kind: 'params' })
  const state = await bench.conductor.until(({ quarantine }) => quarantine.length > 0)
  t.is(state.quarantine[0]?.code, 'tree-rule')
  t.alike(await bench.said(), third)
})

test('an upgrade that changes nothing works, and keeps the parameters', async (t) => {
  const bench = await Bench.open(t, {
    a: { greeting: 'hello' },
    b: { greeting: 'hi' },
    c: 'same code'
  })
  await bench.take('a')
  await bench.take('b')
  const before = await bench.said()
  await bench.take('c')
  t.is(bench.running, 'c')
  const after = await bench.said()
  t.is(after.greeting, 'hi')
  t.not(after.pid, before.pid, 'its signers call it code, so it is started')
})

test('how much depends on an app is its own word', async (t) => {
  const change = { responsibility: { from: 'app' } }
  const bench = await Bench.open(t, { a: {}, b: { workers: 7 } }, change)
  await bench.take('a')
  t.is(bench.conductor.machine.responsibility, 10)
  await bench.take('b')
  t.is(bench.conductor.machine.responsibility, 70)
})

test('how much depends on an app is told by a program of its release', async (t) => {
  const run = ['node', '-e', 'console.log(42)']
  const bench = await Bench.open(t, { a: {} }, { responsibility: { from: 'command', run } })
  await bench.take('a')
  const { machine } = bench.conductor
  while (machine.responsibility !== 42) await later(20)
  t.pass('until then it is taken to be all')
})
