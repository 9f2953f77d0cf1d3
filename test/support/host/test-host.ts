/** A launcher in the test process and a `TestDaemon`, which run real apps without a network. */
import { mkdir } from 'node:fs/promises'
import { request } from 'node:http'
import { join } from 'node:path'
import type { TestContext } from 'brittle'
import { noLocalApp, type LocalApp } from '../../../lib/host/deploy/spec/runspec.ts'
import { Launcher } from '../../../lib/host/launcher/launcher.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import type { AppUser } from '../../../lib/host/sandbox/privileges/app-user.ts'
import type { LaunchConfig } from '../../../lib/host/launcher/types.ts'
import { TestDaemon, releases, type AppName, type DaemonOptions } from './test-daemon.ts'

export const local = { ...noLocalApp, shadow: 'off', phoneHome: 'off' } as const

export async function newHome(t: TestContext): Promise<string> {
  const home = join(await t.tmp(), 'home')
  await mkdir(home, { mode: 0o700 })
  return home
}

/** The launcher's own daemon idles, so that the test can act as the daemon. */
async function startLauncher(home: string, config: Partial<LaunchConfig>): Promise<Launcher> {
  const launcher = new Launcher(
    { home, daemon: ['sleep', '900'], output: 'ignore', ...config },
    noop
  )
  await launcher.start()
  return launcher
}

/** Starts a launcher, and stops it at teardown. */
export async function launch(
  t: TestContext,
  home: string,
  config: Partial<LaunchConfig> = {}
): Promise<Launcher> {
  const launcher = await startLauncher(home, config)
  t.teardown(async () => await launcher.stop(), { order: 10 })
  return launcher
}

/** A new home with a running launcher. */
export async function launchedHome(
  t: TestContext,
  prepare?: (home: string) => void
): Promise<string> {
  const home = await newHome(t)
  prepare?.(home)
  await launch(t, home)
  return home
}

/** Opens a daemon, and closes it at teardown. */
export async function openDaemon(
  t: TestContext,
  home: string,
  options: DaemonOptions = {}
): Promise<TestDaemon> {
  const daemon = await TestDaemon.open(home, options)
  t.teardown(async () => await daemon.close(), { order: 1 })
  return daemon
}

/** A launcher and a daemon that the test starts, replaces and stops. */
export class TestHost {
  readonly home: string
  /** Changes apply to the next daemon. */
  local: LocalApp
  user: AppUser | null
  readonly #options: DaemonOptions
  readonly #config: Partial<LaunchConfig>
  #launcher: Launcher | null = null
  #daemon: TestDaemon | null = null

  constructor(
    t: TestContext,
    home: string,
    options: DaemonOptions,
    config: Partial<LaunchConfig> = {}
  ) {
    this.home = home
    this.local = options.local ?? local
    this.user = options.user ?? null
    this.#options = options
    this.#config = config
    t.teardown(async () => await this.#finish(), { order: -1 })
  }

  get daemon(): TestDaemon {
    if (this.#daemon === null) throw new Error('the node is stopped')
    return this.#daemon
  }

  /** Starts the node, or replaces its daemon. */
  async start(): Promise<void> {
    await this.#daemon?.close()
    this.#launcher ??= await startLauncher(this.home, this.#config)
    this.#daemon = await TestDaemon.open(this.home, {
      ...this.#options,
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

  /** Commands that a closed daemon has queued still run, and must not write while the home is removed. */
  async #finish(): Promise<void> {
    const deployer = this.#daemon?.deployer
    await this.stop()
    await deployer?.idle()
  }
}

/** Attempts an upgrade and returns the name of the app that runs afterwards. */
export async function tryUpgrade(
  testDaemon: TestDaemon,
  app: AppName
): Promise<string | undefined> {
  await testDaemon.upgrade(app)
  const { pointer } = await testDaemon.until(({ op, slots }) => {
    const running = [slots.a, slots.b].filter((slot) => slot !== null)
    return op === null && running.length === 1 && running[0]?.status === 'healthy'
  })
  return Object.entries(releases).find(([, release]) => release === pointer?.release)?.[0]
}

/** Sends a GET, or a PUT with `body`, to the app's public address. */
export async function requestApp(
  testDaemon: TestDaemon,
  path: string,
  body?: string
): Promise<string> {
  const port = await testDaemon.port()
  return await new Promise((resolve, reject) => {
    const method = body === undefined ? 'GET' : 'PUT'
    const outgoing = request(
      { host: '127.0.0.1', port, path, method, agent: false },
      (response) => {
        let text = ''
        response.setEncoding('utf8').on('data', (part: string) => (text += part))
        response.on('end', () => resolve(text))
      }
    )
    outgoing.on('error', reject)
    outgoing.end(body)
  })
}
