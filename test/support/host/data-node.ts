/** A launcher and a test daemon that install data releases. */
import { existsSync, readFileSync } from 'node:fs'
import { chmod, mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { TestContext } from 'brittle'
import { noLocalApp, type LocalApp } from '../../../lib/host/deploy/spec/runspec.ts'
import { Launcher } from '../../../lib/host/launcher/launcher.ts'
import type { AppUser } from '../../../lib/host/sandbox/privileges/app-user.ts'
import { writeTree } from '../artifact/trees.ts'
import { TestDaemon, type CustomRelease } from './test-daemon.ts'

const idle = ['sleep', '900']

export interface DataSample {
  /** A shell command. */
  readonly validate?: string
  readonly timeout?: number
  readonly trialMs?: number
  /** More fields of `ota.json`, and more files. */
  readonly ota?: object
  readonly files?: Readonly<Record<string, string>>
}

/** The id of the sample whose page has this letter. */
export function dataId(letter: string): string {
  return `${'w'.repeat(51)}${letter}`
}

export class DataNode {
  readonly home: string
  local: LocalApp = { ...noLocalApp, shadow: 'off', phoneHome: 'off' }
  user: AppUser | null = null
  readonly #laid: ReadonlyMap<string, CustomRelease>
  #launcher: Launcher | null = null
  #daemon: TestDaemon | null = null

  private constructor(home: string, laid: ReadonlyMap<string, CustomRelease>) {
    this.home = home
    this.#laid = laid
  }

  /** `samples` are named by a letter, which is also the content of their file `page`. */
  static async create(
    t: TestContext,
    samples: Readonly<Record<string, DataSample>>
  ): Promise<DataNode> {
    const root = await t.tmp()
    await chmod(root, 0o755)
    const laid = new Map<string, CustomRelease>()
    for (const [letter, { validate, timeout, trialMs = 0, ...more }] of Object.entries(samples)) {
      const hook = validate === undefined ? undefined : { run: ['sh', 'check.sh'], timeout }
      const ota = JSON.stringify({ ota: 1, name: 'site', validate: hook, ...more.ota })
      const files = { 'ota.json': ota, page: letter, 'check.sh': validate ?? '', ...more.files }
      const folder = await writeTree(join(root, letter), files)
      laid.set(dataId(letter), { folder, kind: 'code', trialMs })
    }
    const node = new DataNode(join(root, 'home'), laid)
    await mkdir(node.home, { mode: 0o700 })
    t.teardown(async () => await node.stop(), { order: -1 })
    return node
  }

  get daemon(): TestDaemon {
    if (this.#daemon === null) throw new Error('the node is stopped')
    return this.#daemon
  }

  /** What a reader of the stable path sees. */
  get page(): string | null {
    const path = join(this.home, 'data', 'page')
    return existsSync(path) ? readFileSync(path, 'utf8') : null
  }

  /** Starts the node, or replaces its daemon. */
  async start(): Promise<void> {
    await this.#daemon?.close()
    if (this.#launcher === null) {
      const config = { home: this.home, daemon: idle, output: 'ignore' } as const
      this.#launcher = new Launcher(config, () => undefined)
      await this.#launcher.start()
    }
    this.#daemon = await TestDaemon.open(this.home, {
      laid: this.#laid,
      local: this.local,
      user: this.user
    })
  }

  async stop(): Promise<void> {
    await this.#daemon?.close()
    await this.#launcher?.stop()
    this.#daemon = null
    this.#launcher = null
  }

  /** Upgrades, and waits for the attempt to end. */
  async install(release: string): Promise<void> {
    await this.daemon.upgradeTo(release)
    await this.settle()
  }

  /** Offers a release that the node refuses before its turn. */
  async refuse(release: string): Promise<void> {
    const { reports } = this.daemon
    const count = reports.length
    this.daemon.dispatch({ tag: 'set-target', release, kind: 'code' })
    await this.daemon.until(() => reports.length > count)
  }

  /** Waits until at most one slot is in use and no operation is under way. */
  async settle(): Promise<void> {
    await this.daemon.until(({ op, slots }) => op === null && !(slots.a && slots.b))
    await this.daemon.deployer.idle()
  }
}
