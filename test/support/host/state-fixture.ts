/** Helpers for testing state generations and migrations without running an app. */
import { createHash } from 'node:crypto'
import { cp, mkdir, readdir, readFile, rename, writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import type { TestContext } from 'brittle'
import { readdirSync } from 'node:fs'
import type { Facts } from '../../../lib/core/base/errors.ts'
import type { Event } from '../../../lib/core/cutover/events.ts'
import { Home } from '../../../lib/host/deploy/home/home.ts'
import { noLocalApp, type LocalApp } from '../../../lib/host/deploy/spec/runspec.ts'
import { realClock } from '../../../lib/host/system/clock.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { findJail, type JailLookup } from '../../../lib/host/sandbox/jail/jail.ts'
import { type ReleaseFacts, FileExecutor } from '../../../lib/host/deploy/install/file-executor.ts'
import { Migrator } from '../../../lib/host/deploy/state/migrator.ts'
import type { Pair, Pointer } from '../../../lib/core/records/current-pointer.ts'
import { runners } from '../../../lib/host/deploy/runners/registry.ts'
import { scanRelease } from './test-daemon.ts'

const jail: JailLookup = await findJail()
/** Migrations need namespaces, which containers and hardened kernels may not allow. */
export const skip = jail.tag === 'none'

export const release1 = 'a'.repeat(52)
export const release2 = 'b'.repeat(52)
export const release3 = 'c'.repeat(52)

export interface Store {
  add(id: string, name: string): void
  get(id: string): string
  ids(): string[]
}

/** A home with the real file and state executors. Only hooks run as processes. */
export class StateFixture {
  readonly home: Home
  readonly files: FileExecutor
  readonly state: Migrator
  readonly logged: { readonly event: string; readonly facts: Facts }[] = []
  local: LocalApp = noLocalApp
  jail: JailLookup = jail
  readonly #facts = new Map<string, ReleaseFacts>()
  #seq = 0

  private constructor(path: string) {
    const disk = realDisk()
    this.home = new Home(disk, path)
    this.files = new FileExecutor(disk, this.home, {
      runners,
      local: () => this.local,
      facts: { platform: 'linux', arch: 'x64', node: '20.20.2', daemon: '0.2.0' },
      release: (name) => this.#facts.get(name) ?? null
    })
    const log = (event: string, facts: Facts = {}): void => void this.logged.push({ event, facts })
    this.state = new Migrator({
      clock: realClock(),
      disk,
      log,
      home: this.home,
      local: () => this.local,
      sandboxOf: (spec) => runners.programOf(spec),
      jail: async () => await Promise.resolve(this.jail),
      verify: async (release) => await this.files.verifyInstalled(release)
    })
  }

  static async open(t: TestContext, path?: string): Promise<StateFixture> {
    const fixture = new StateFixture(path ?? join(await t.tmp(), 'home'))
    await fixture.home.prepare()
    return fixture
  }

  /**
   * Installs a fixture app. `hook` replaces its migration; `change` overrides `ota.json` fields.
   */
  async place(
    release: string,
    app: string,
    { hook, last, change = {} }: { hook?: string; last?: string; change?: object } = {}
  ): Promise<void> {
    const tree = this.home.tree(release)
    await cp(resolve('fixtures/apps', app), tree, { recursive: true })
    if (hook !== undefined) {
      await rename(join(tree, 'tools/migrate.js'), join(tree, 'tools/whole.js'))
      const text = await readFile(resolve('fixtures/hooks', `${hook}.js`), 'utf8')
      await writeFile(
        join(tree, 'tools/migrate.js'),
        last === undefined ? text : `${text}// ${last}\n`
      )
    }
    const ota = JSON.parse(await readFile(join(tree, 'ota.json'), 'utf8')) as object
    await writeFile(join(tree, 'ota.json'), JSON.stringify({ ...ota, ...change }))
    this.#facts.set(release, await scanRelease(tree))
  }

  async prepare(op: number, release: string, from: Pair | null): Promise<Event> {
    return await this.perform({ tag: 'prepare', op, release, from })
  }

  async perform(command: Parameters<FileExecutor['perform']>[0]): Promise<Event> {
    const event = await this.files.perform(command)
    if (event === null) throw new Error(`${command.tag} was not answered`)
    return event
  }

  /** Writes the pointer with the next `seq`. */
  async flip(pointer: Omit<Pointer, 'v' | 'seq'>): Promise<Event> {
    this.#seq += 1
    return await this.perform({ tag: 'flip', pointer: { v: 1, seq: this.#seq, ...pointer } })
  }

  /** Installs the first version with these users in its state. */
  async installFirst(users: Readonly<Record<string, string>>): Promise<Pair> {
    await this.place(release1, 'stateful-1')
    const prepared = await this.prepare(1, release1, null)
    if (prepared.tag !== 'prepared') throw new Error(`not prepared: ${JSON.stringify(prepared)}`)
    const { gen } = prepared.plan
    const store = this.store(release1, gen)
    for (const [id, name] of Object.entries(users)) store.add(id, name)
    await this.flip({ op: 1, release: release1, gen, phase: 'committed', prev: null })
    return { release: release1, gen }
  }

  /** Opens a generation with the release's own store code. */
  store(release: string, gen: string): Store {
    const load = createRequire(import.meta.url)
    const { open } = load(join(this.home.tree(release), 'store.js')) as {
      open: (folder: string) => Store
    }
    return open(this.home.gens.path(gen))
  }

  /** Hashes a folder's paths and contents. */
  async digest(folder: string): Promise<string> {
    const hash = createHash('sha256')
    const names = await readdir(folder, { recursive: true, withFileTypes: true })
    for (const entry of names.toSorted((a, b) => (pathOf(a) < pathOf(b) ? -1 : 1))) {
      hash.update(`${pathOf(entry)}\n`)
      if (entry.isFile()) hash.update(await readFile(pathOf(entry)))
    }
    return hash.digest('hex')
  }

  /** Copies a generation for a rehearsal. */
  async copy(op: number, gen: string): Promise<string> {
    const folder = join(this.home.path, 'snapshots', String(op))
    await mkdir(folder, { recursive: true, mode: 0o700 })
    await cp(this.home.gens.path(gen), join(folder, 'state'), { recursive: true })
    return join(folder, 'state')
  }
}

function pathOf(entry: { readonly parentPath: string; readonly name: string }): string {
  return join(entry.parentPath, entry.name)
}

const users = { ada: 'Ada', bob: 'Bob', eve: 'Eve' }

export interface PreparedMigration {
  readonly fixture: StateFixture
  readonly from: Pair
  /** Digest of the old generation. */
  readonly before: string
}

/** Installs a first version with users and prepares `app` as the second. */
export async function prepareMigration(
  t: TestContext,
  app: string,
  options: Parameters<StateFixture['place']>[2] = {}
): Promise<PreparedMigration> {
  const fixture = await StateFixture.open(t)
  const from = await fixture.installFirst(users)
  await fixture.place(release2, app, options)
  const prepared = await fixture.prepare(2, release2, from)
  t.is(prepared.tag, 'prepared')
  return { fixture, from, before: await fixture.digest(fixture.home.gens.path(from.gen)) }
}

/** Runs the migration and asserts that the old state is intact and no debris remains. */
export async function runMigration(
  t: TestContext,
  { fixture, from, before }: PreparedMigration
): Promise<Event> {
  const event = await fixture.state.perform({ tag: 'migrate', op: 2, release: release2, from })
  t.is(
    await fixture.digest(fixture.home.gens.path(from.gen)),
    before,
    'the old state is byte-equal'
  )
  if (event.tag !== 'sealed') {
    const left = readdirSync(join(fixture.home.path, 'state')).toSorted()
    t.alike(left, [from.gen, `${from.gen}.meta`, 'last', 'live'])
  }
  t.alike(readdirSync(join(fixture.home.path, 'tmp')), ['app'])
  return event
}

export const failed = (reason: string): unknown => ({ tag: 'failed', op: 2, reason })
