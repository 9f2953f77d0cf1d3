/** Whatever has happened to a store, the newest release can be obtained from a peer or an import. */
import process from 'node:process'
import { setImmediate as nextTurn } from 'node:timers/promises'
import test, { type TestContext } from 'brittle'
import { verifyTree } from '../../../../lib/core/artifact/scan.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { disk } from '../../../support/core/artifact/trees.ts'
import { baseOf, publish, release, spec, type Release } from '../../../support/net/feed/releases.ts'
import {
  link,
  openStore,
  swarmEnd,
  type Link,
  type TestStore
} from '../../../support/net/feed/stores.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { codeOf } from '../../../support/error-code.ts'

const firstSeed = Number(process.env['TEST_SEED'] ?? 1) * 1_000
const historyCount = Number(process.env['OTA_STORE_HISTORIES'] ?? 8)
const stepCount = 40
const releaseCount = 7

/** A download that nothing waits for. */
interface Background {
  readonly abort: AbortController
  readonly done: Promise<void>
}

/** A node that runs the first release, while all later ones fail on it. */
class History {
  readonly steps: string[] = []
  readonly faults: string[] = []
  readonly #t: TestContext
  readonly #root: string
  readonly #publisher: TestStore
  readonly #releases: readonly Release[]
  readonly #draw: (count: number) => number
  /** Stands still unless a step needs a peer, so that any other wait for one never ends. */
  readonly #clock = new DrivenClock()
  readonly #downloads: Background[] = []
  readonly #pending: Promise<void>[] = []
  #node: TestStore | null = null
  #link: Link | null = null
  #newest = 1
  #folders = 0

  constructor(
    t: TestContext,
    setup: { root: string; publisher: TestStore; releases: readonly Release[]; seed: number }
  ) {
    const random = new SeededRandom(setup.seed)
    this.#t = t
    this.#root = setup.root
    this.#publisher = setup.publisher
    this.#releases = setup.releases
    this.#draw = (count) => Math.floor(random.next() * count)
  }

  async run(): Promise<void> {
    await this.#start()
    const steps = Object.entries(this.#steps()).flatMap((step) =>
      Array.from({ length: 1 + this.#draw(3) }, () => step)
    )
    for (let i = 0; i < stepCount && this.faults.length === 0; i += 1) {
      const [name, step] = steps[this.#draw(steps.length)]!
      const index = this.#draw(2) === 0 ? this.#newest : 1 + this.#draw(this.#newest)
      this.steps.push(`${name} ${index}`)
      await step(this.#releases[index]!)
      for (let turns = this.#draw(4) * 10; turns > 0; turns -= 1) await nextTurn()
    }
    await this.#obtainFromPeer()
    await this.#stop()
  }

  #steps(): Record<string, (built: Release) => unknown> {
    return {
      publish: () => (this.#newest = Math.min(releaseCount - 1, this.#newest + 1)),
      fetch: async (built) => {
        if (this.#downloads.length === 2) await this.#cancel()
        const abort = new AbortController()
        const done = this.#fetch(built, abort.signal)
        done.catch(noop)
        this.#downloads.push({ abort, done })
      },
      cancel: async () => await this.#cancel(),
      import: async (built) => await this.#expect('import', publish(this.#node!, built)),
      drop: (built) => this.#pending.push(this.#drop(built)),
      watch: ({ artifact }) => this.#node!.store.holders(artifact.patch!),
      connect: () => this.#connect(),
      disconnect: async () => await this.#disconnect(),
      restart: async () => {
        await this.#stop()
        await this.#start()
      },
      'obtain by import': async () => {
        await Promise.all(this.#pending)
        await this.#disconnect()
        await this.#expect('import', publish(this.#node!, this.#releases[this.#newest]!))
        await this.#obtain()
      },
      'obtain from a peer': async () => await this.#obtainFromPeer()
    }
  }

  async #obtainFromPeer(): Promise<void> {
    this.#connect()
    await this.#clock.tickUntilSettled(this.#obtain())
  }

  /** Like the daemon, frees the cores of the failed release while it fetches the next. */
  async #obtain(): Promise<void> {
    const fetching = this.#expect('obtain', this.#fetch(this.#releases[this.#newest]!))
    for (let turns = this.#draw(60); turns > 0; turns -= 1) await nextTurn()
    await Promise.all([fetching, this.#drop(this.#releases[this.#newest - 1]!)])
  }

  async #fetch({ artifact }: Release, signal = new AbortController().signal): Promise<void> {
    this.#folders += 1
    const into = `${this.#root}/op-${this.#folders}/tree`
    const bases = [baseOf(this.#releases[0]!)]
    const others = this.#releases.map((built) => built.artifact)
    await this.#node!.store.fetchTree(artifact, { into, bases, others, signal })
    await verifyTree(disk, into, artifact)
  }

  async #drop({ artifact: { tree, patch } }: Release): Promise<void> {
    const { store } = this.#node!
    for (const core of [patch ?? tree, tree]) await this.#expect('drop', store.drop(core))
  }

  async #cancel(): Promise<void> {
    const download = this.#downloads.shift()
    if (download === undefined) return
    download.abort.abort(new Error('cancelled'))
    await this.#expect('fetch', download.done, ['Error: cancelled', 'NO_PEERS', 'TIMEOUT'])
  }

  #connect(): void {
    this.#link ??= link(this.#t, swarmEnd(this.#publisher), swarmEnd(this.#node!))
  }

  async #disconnect(): Promise<void> {
    if (this.#link?.isOpen() === false) this.faults.push('the connection broke')
    await this.#link?.cut()
    this.#link = null
  }

  async #start(): Promise<void> {
    this.#node = await openStore(this.#t, `${this.#root}/node`, { clock: this.#clock, cache: true })
  }

  async #stop(): Promise<void> {
    for (const { abort } of this.#downloads) abort.abort(new Error('cancelled'))
    while (this.#downloads.length > 0) await this.#cancel()
    await Promise.all(this.#pending)
    await this.#disconnect()
    await this.#expect('close', this.#node!.store.close())
    // Recovery would hide a fault.
    for (const { event, facts } of this.#node!.log)
      if (event.startsWith('store-')) this.faults.push(`${event} ${JSON.stringify(facts)}`)
  }

  async #expect(name: string, work: Promise<void>, allowed: readonly string[] = []): Promise<void> {
    let timer: NodeJS.Timeout | undefined
    const late = new Promise<string>((resolve) => {
      timer = setTimeout(resolve, MINUTE, 'still waiting')
    })
    const code = await Promise.race([codeOf(work), late])
    clearTimeout(timer)
    if (code === null || allowed.includes(code)) return
    const cause = code === 'still waiting' ? '' : await work.catch(String)
    this.faults.push(`${name}: ${code} ${String(cause)}`)
  }
}

test('the newest release is obtainable after any history', { timeout: 20 * MINUTE }, async (t) => {
  const root = await t.tmp()
  const publisher = await openStore(t, `${root}/publisher`)
  const releases: Release[] = []
  for (let version = 0; version < releaseCount; version += 1) {
    const built = await release(root, spec(version, 60_000), releases.slice(-2))
    await publish(publisher, built)
    releases.push(built)
  }
  for (let seed = firstSeed; seed < firstSeed + historyCount; seed += 1) {
    const history = new History(t, { root: `${root}/${seed}`, publisher, releases, seed })
    await history.run()
    const steps = history.faults.length === 0 ? '' : `: ${history.steps.join(', ')}`
    t.alike(history.faults, [], `history ${seed}${steps}`)
  }
})
