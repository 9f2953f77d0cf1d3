/** A home whose release folders are installed, prepared, repaired and removed without a launcher. */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { chmod, mkdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { TestContext } from 'brittle'
import { encodeManifest, totalFileBytes, treeDigest } from '../../../lib/core/artifact/manifest.ts'
import { scanTree } from '../../../lib/core/artifact/scan.ts'
import { equal } from '../../../lib/core/base/bytes.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import { noLocalApp } from '../../../lib/host/deploy/spec/runspec.ts'
import { FileExecutor, type ReleaseFacts } from '../../../lib/host/deploy/install/file-executor.ts'
import { Home } from '../../../lib/host/deploy/home/home.ts'
import { InstalledFiles, restoreModes } from '../../../lib/host/deploy/repair/installed-files.ts'
import { WrittenFiles } from '../../../lib/host/deploy/trees/written-files.ts'
import type { AppUser } from '../../../lib/host/sandbox/privileges/app-user.ts'
import { realClock } from '../../../lib/host/system/clock.ts'
import { disk, writeTree, type TreeSpec } from '../core/artifact/trees.ts'
import { runners } from '../../../lib/host/deploy/runners/registry.ts'

export const [a, b, c] = ['a'.repeat(52), 'b'.repeat(52), 'c'.repeat(52)]

export class TreeHome {
  readonly home: Home
  readonly files: FileExecutor
  readonly repairs: InstalledFiles
  readonly facts = new Map<string, ReleaseFacts>()
  readonly #specs = new Map<string, TreeSpec>()
  #op = 0

  private constructor(path: string, user: AppUser | null) {
    this.home = new Home(disk, path)
    const release = (name: string) => this.facts.get(name) ?? null
    const facts = { platform: 'linux', arch: 'x64', node: '20.20.2', daemon: '0.5.0' }
    this.files = new FileExecutor(disk, this.home, {
      runners,
      local: () => noLocalApp,
      facts,
      release,
      user
    })
    this.repairs = new InstalledFiles({
      disk,
      log: noop,
      home: this.home,
      files: this.files,
      release
    })
  }

  static async create(t: TestContext, user: AppUser | null = null): Promise<TreeHome> {
    const created = new TreeHome(join(await t.tmp(), 'home'), user)
    t.teardown(async () => await disk.remove(created.home.path), { order: -1 })
    await created.home.prepare()
    return created
  }

  /** Takes a release up to its turn. `fields` are added to its `ota.json`. */
  async stage(release: string, files: TreeSpec = {}, fields: object = {}): Promise<void> {
    const op = ++this.#op
    const ota = { ota: 1, name: 'app', start: ['true'], state: { class: 'none' }, ...fields }
    this.#specs.set(release, { 'ota.json': JSON.stringify(ota), 'main.js': 'code', ...files })
    const manifest = await scanTree(disk, await this.#writeSigned(release, this.home.work(op)))
    const digest = treeDigest(encodeManifest(manifest))
    const earlier = [...this.facts.values()].find((facts) => equal(facts.treeDigest, digest))
    this.facts.set(release, {
      origin: earlier?.origin ?? { channel: 'stable', epoch: 0, seq: op },
      platform: 'linux-x64',
      treeDigest: digest,
      entries: manifest.entries.length,
      bytes: totalFileBytes(manifest)
    })
    for (const tag of ['verify', 'place', 'prepare'] as const) {
      const event = await this.files.perform({ tag, op, release, from: null })
      if (event?.tag === 'failed') throw new Error(`${tag} failed: ${event.reason}`)
    }
    // Later writes must get a later time from the file system's coarse clock.
    await sleep(12)
  }

  /** Stages a release and makes it the running one. */
  async run(release: string, files: TreeSpec = {}, fields: object = {}): Promise<void> {
    await this.stage(release, files, fields)
    await this.files.prepareToRun(release, { isUpgrade: true })
    const op = this.#op
    const pointer = { v: 1, seq: op, op, release, gen: '0-1', phase: 'trial', prev: null } as const
    await this.files.perform({ tag: 'flip', pointer })
  }

  /** Writes as an app that may change its read-only folder. */
  async write(release: string, files: Readonly<Record<string, string>>): Promise<void> {
    for (const [path, text] of Object.entries(files)) {
      const file = join(this.home.tree(release), path)
      let existing = file
      while (!existsSync(existing)) existing = dirname(existing)
      const { mode } = statSync(existing)
      await chmod(existing, mode | 0o200)
      await mkdir(dirname(file), { recursive: true })
      await writeFile(file, text)
      await chmod(existing, mode)
    }
  }

  /** What the release sees at `path`. */
  read(release: string, path: string): string | null {
    const file = join(this.home.tree(release), path)
    return existsSync(file) ? readFileSync(file, 'utf8') : null
  }

  /** The content of every file below a folder of the home. */
  contents(folder: string): Record<string, string> {
    const root = join(this.home.path, folder)
    const names = existsSync(root) ? readdirSync(root, { recursive: true, encoding: 'utf8' }) : []
    const files = names.toSorted().filter((name) => statSync(join(root, name)).isFile())
    return Object.fromEntries(files.map((name) => [name, readFileSync(join(root, name), 'utf8')]))
  }

  async keepOnly(...keep: string[]): Promise<void> {
    await this.files.perform({ tag: 'gc', keep })
  }

  async repair(release: string): Promise<void> {
    const copy = await this.#writeSigned(release, join(this.home.path, 'tmp', `copy-${++this.#op}`))
    await this.repairs.restore(release, copy)
  }

  monitor(): WrittenFiles {
    const { home, files } = this
    return new WrittenFiles({ clock: realClock(), disk, log: noop, home, files, runners })
  }

  /** The paths that raise the alarm. */
  async written(): Promise<readonly string[]> {
    const monitor = this.monitor()
    await monitor.check()
    await monitor.close()
    return monitor.paths
  }

  async #writeSigned(release: string, folder: string): Promise<string> {
    await restoreModes(disk, await writeTree(folder, this.#specs.get(release) ?? {}))
    await chmod(folder, 0o755)
    return folder
  }
}
