// Kills a node with SIGKILL while it downloads, unpacks and rebuilds a release.
import test, { type TestContext } from 'brittle'
import { fork } from 'node:child_process'
import type { EventEmitter } from 'node:events'
import { mkdtemp } from 'node:fs/promises'
import { createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import Corestore from 'corestore'
import Hypercore from 'hypercore'
import { verifyTree } from '../../../lib/core/artifact/scan.ts'
import { concat, fromText, toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { KIB, MIB } from '../../../lib/core/base/units.ts'
import type { CoreRef } from '../../../lib/core/records/authority/release.ts'
import { disk, noise, prose, type TreeSpec } from '../../support/core/artifact/trees.ts'
import { FuzzRandom } from '../../security/fuzz/random.ts'
import { baseOf, publish, release, spec, type Release } from '../../support/net/feed/releases.ts'
import { openStore } from '../../support/net/feed/stores.ts'
import type { FetchTask, FetchMessage } from '../fleet/fetch-process.ts'
import { removeTree } from '../../support/remove-tree.ts'
import { listenOnFreePort } from '../../support/ports.ts'

/** Kills per download strategy. Set TEST_DEATHS for more. */
const killsPerStrategy = Number(process.env['TEST_DEATHS'] ?? 2)

/** One file written in several chunks, plus many small ones. */
function makeTreeSpec(version: number): TreeSpec {
  const piece = noise(96 * KIB, 77)
  const parts = Array.from({ length: 24 }, (_, i) => concat([piece, fromText(`${i} ${version}`)]))
  const small = Array.from({ length: 30 }, (_, i): [string, Bytes] => [
    `small/${i % 6}/${i}.js`,
    prose(3_000 + 100 * i, i < 20 ? i + 1 : 100 * version + i)
  ])
  return { ...spec(version, 300_000), 'lib/big': concat(parts), ...Object.fromEntries(small) }
}

interface Publisher {
  readonly port: number
  /** Blocks uploaded since the set was last cleared, as `key index`. */
  readonly sent: Set<string>
}

async function serve(t: TestContext, root: string, all: readonly Release[]): Promise<Publisher> {
  const storage = Hypercore.defaultStorage(`${root}/publisher`, { writeBufferSize: MIB })
  const corestore = new Corestore(storage)
  t.teardown(async () => await corestore.close(), { order: 3 })
  const refs = all.flatMap(({ artifact: { tree, patch } }) => (patch ? [tree, patch] : [tree]))
  const ownCores = () => refs.map(({ key }) => key)
  const opened = await openStore(t, `${root}/p`, { corestore, ownCores })
  await opened.store.openFeeds([])
  const sent = new Set<string>()
  for (const item of all) await publish(opened, item)
  for (const ref of refs) await watch(ref)
  const server = createServer((socket) => attach(socket))
  const port = await listenOnFreePort(server)
  t.teardown(() => server.close(), { order: 1 })
  return { port, sent }

  async function watch({ key }: CoreRef): Promise<void> {
    const core = corestore.get({ key })
    await core.ready()
    const events = core as unknown as EventEmitter
    events.on('upload', (index: number) => sent.add(`${toHex(key)} ${index}`))
  }

  function attach(socket: Socket): void {
    const stream = Hypercore.createProtocolStream(false) as Socket & { noiseStream: EventEmitter }
    for (const end of [socket, stream, stream.noiseStream]) end.on('error', () => undefined)
    socket.pipe(stream).pipe(socket)
    opened.store.replicate(stream)
    t.teardown(() => socket.destroy(), { order: 0 })
  }
}

interface RunResult {
  readonly messages: readonly FetchMessage[]
  readonly signal: NodeJS.Signals | null
  readonly phase: string
  /** Time since the download started. */
  readonly ms: number
}

/** Runs the process once. `afterMs` kills it that long after the download starts. */
async function runOnce(task: FetchTask, afterMs: number | null = null): Promise<RunResult> {
  const child = fork(fileURLToPath(new URL('../fleet/fetch-process.js', import.meta.url)), [], {
    serialization: 'advanced',
    stdio: ['ignore', 'pipe', 'inherit', 'ipc']
  })
  let out = ''
  let startedMs: number | null = null
  let timer: NodeJS.Timeout | undefined
  child.stdout?.on('data', (part) => {
    out += String(part)
    if (startedMs !== null || !out.includes('"phase"')) return
    startedMs = performance.now()
    if (afterMs !== null) timer = setTimeout(() => child.kill('SIGKILL'), afterMs)
  })
  child.send(task)
  const signal = await new Promise<NodeJS.Signals | null>((resolve, reject) => {
    child.once('close', (code, by) => {
      if (code === 0 || by === 'SIGKILL') resolve(by)
      else reject(new Error(`the node exited with ${code}`))
    })
  })
  clearTimeout(timer)
  const ms = performance.now() - (startedMs ?? performance.now())
  // Drop the last line, which a kill may have truncated.
  const messages = out
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line) as FetchMessage)
  const phases = messages.flatMap((message) => (message.tag === 'phase' ? [message.phase] : []))
  return { messages, signal, phase: phases.at(-1) ?? 'start', ms }
}

/** Reruns one task and checks after each run that no partial tree is installed. */
class CrashRunner {
  readonly phases = new Map<string, number>()
  readonly #t: TestContext
  readonly #publisher: Publisher
  readonly #task: Omit<FetchTask, 'dies'>
  isDone = false
  ms = 0
  last: Extract<FetchMessage, { tag: 'done' }> | null = null

  constructor(t: TestContext, publisher: Publisher, task: Omit<FetchTask, 'dies'>) {
    this.#t = t
    this.#publisher = publisher
    this.#task = task
  }

  async next(dies: FetchTask['dies'], afterMs: number | null = null): Promise<void> {
    const { sent } = this.#publisher
    sent.clear()
    const result = await runOnce({ ...this.#task, dies }, afterMs)
    this.ms = result.ms
    if (result.signal !== null) {
      this.phases.set(result.phase, (this.phases.get(result.phase) ?? 0) + 1)
    }
    for (const message of result.messages)
      if (message.tag === 'done') [this.isDone, this.last] = [true, message]
    const { artifact, home, release: name } = this.#task
    const refetched = result.messages.flatMap((message) => {
      if (message.tag !== 'held') return []
      const patch = artifact.patch === null ? '' : toHex(artifact.patch.key)
      const blocks = [
        ...message.tree.map((index) => `${toHex(artifact.tree.key)} ${index}`),
        ...message.patch.map((index) => `${patch} ${index}`)
      ]
      return blocks.filter((block) => sent.has(block))
    })
    if (refetched.length > 0)
      this.#t.fail(`stored blocks were downloaded again: ${refetched.join(', ')}`)
    const version = `${home}/versions/${name}`
    if ((await disk.stat(version)) !== null) await verifyTree(disk, version, artifact)
    else if (this.isDone) this.#t.fail('finished without installing the version')
  }
}

/** Shared by all tests, because building patches is slow. */
let cachedReleases: Promise<readonly [Release, Release, Release]> | null = null

async function releases(): Promise<readonly [Release, Release, Release]> {
  const root = await mkdtemp(join(tmpdir(), 'upswell-killed-'))
  process.once('exit', () => removeTree(root))
  const a = await release(root, makeTreeSpec(1))
  const b = await release(root, makeTreeSpec(2), [a])
  return [a, b, await release(root, makeTreeSpec(3), [b])]
}

async function setUp(t: TestContext) {
  const root = await t.tmp()
  cachedReleases ??= releases()
  const [a, b, c] = await cachedReleases
  const publisher = await serve(t, root, [b, c])
  const ways = {
    chunks: { artifact: { ...c.artifact, patch: null }, bases: [], others: [] },
    reuse: { artifact: { ...c.artifact, patch: null }, bases: [baseOf(a)], others: [] },
    patch: { artifact: c.artifact, bases: [baseOf(b)], others: [] },
    chain: { artifact: c.artifact, bases: [baseOf(a)], others: [b.artifact] }
  }
  const deedOf = (strategy: keyof typeof ways, home: string): Omit<FetchTask, 'dies'> => ({
    ...ways[strategy],
    aside: home.endsWith('aside'),
    home: `${root}/${home}`,
    port: publisher.port,
    release: 'r'.repeat(52)
  })
  return { publisher, deedOf, ways: Object.keys(ways) as (keyof typeof ways)[] }
}

test(
  'a download killed at any disk call resumes to the same tree without refetching blocks',
  { timeout: 400_000 },
  async (t) => {
    const seed = String(Date.now())
    t.comment(`seed ${seed}`)
    const random = new FuzzRandom(seed, 0)
    const { publisher, deedOf, ways } = await setUp(t)
    for (const strategy of ways) {
      const baseline = new CrashRunner(t, publisher, deedOf(strategy, `whole-${strategy}`))
      await baseline.next(null)
      const { calls = 0, blocks = 0, route = '' } = baseline.last ?? {}
      t.is(route, strategy === 'reuse' ? 'chunks' : strategy)
      const runner = new CrashRunner(t, publisher, deedOf(strategy, strategy))
      const kills = killsPerStrategy
      await runner.next({ blocks: Math.ceil(blocks / 3) })
      for (let i = 0; i < kills && !runner.isDone; i += 1) {
        const call = Math.ceil((calls * (i + random.below(100) / 100)) / kills)
        await runner.next({ call: Math.max(1, call), after: random.chance(1, 2) })
      }
      // Also kill it while it rebuilds the core after installing.
      for (let i = 1; i <= 3 && !runner.isDone; i += 1) {
        await runner.next({ call: 20 + random.below(calls >> 1), after: true })
      }
      if (!runner.isDone) await runner.next(null)
      t.ok(runner.isDone, `${strategy}, ${calls} calls: killed in ${formatKills(runner)}`)
      const killed = [...runner.phases.values()].reduce((sum, count) => sum + count, 0)
      t.ok(killed >= Math.min(3, kills))
    }
  }
)

test(
  'a download killed at random times resumes to the same tree',
  { timeout: 300_000 },
  async (t) => {
    const seed = String(Date.now())
    t.comment(`seed ${seed}`)
    const random = new FuzzRandom(seed, 1)
    const { publisher, deedOf } = await setUp(t)
    const cases = [
      ['chunks', 'aside'],
      ['patch', 'aside'],
      ['chunks', 'here'],
      ['patch', 'here']
    ] as const
    for (const [strategy, where] of cases.slice(0, killsPerStrategy)) {
      const baseline = new CrashRunner(t, publisher, deedOf(strategy, `whole-${strategy}-${where}`))
      await baseline.next(null)
      const runner = new CrashRunner(t, publisher, deedOf(strategy, `${strategy}-${where}`))
      for (let i = 0; i < killsPerStrategy && !runner.isDone; i += 1) {
        await runner.next(null, (baseline.ms * random.below(700)) / 1_000)
      }
      if (!runner.isDone) await runner.next(null)
      t.ok(runner.isDone, `${strategy} ${where}: killed in ${formatKills(runner)}`)
    }
  }
)

function formatKills({ phases }: CrashRunner): string {
  return [...phases].map(([phase, times]) => `${phase} ${times}`).join(', ')
}
