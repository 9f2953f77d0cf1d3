/** Helpers for running shadows without a daemon. */
import { chmod, cp, mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Facts as LogFacts } from '../../../lib/core/base/errors.ts'
import {
  noLocalApp,
  type LocalApp,
  makeRunSpec,
  readOtaJson,
  writeRunSpec
} from '../../../lib/host/deploy/spec/runspec.ts'
import { realClock } from '../../../lib/host/system/clock.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { findJail, type JailLookup } from '../../../lib/host/sandbox/jail/jail.ts'
import {
  PreInstallCheck,
  type PreInstallCommand
} from '../../../lib/host/deploy/shadow/pre-install-check.ts'
import { readShadowReport, type ShadowReport } from '../../../lib/host/deploy/shadow/report.ts'
import { Home } from '../../../lib/host/deploy/home/home.ts'
import { writeParams } from '../../../lib/host/deploy/spec/params.ts'
import type { Event } from '../../../lib/core/cutover/events.ts'
import type { Pair } from '../../../lib/core/records/current-pointer.ts'
import type { PreInstallOptions } from '../../../lib/host/deploy/shadow/options.ts'
import { runners } from '../../../lib/host/deploy/runners/registry.ts'

export const jail = await findJail({ kinds: ['unshare'] })
/** Containers and hardened kernels may not allow namespaces. */
export const skip = jail.tag === 'none'

/** `ota.json` of an app that is written in the test itself. */
export const inlineOtaJson = (more: object = {}): string =>
  JSON.stringify({
    ota: 1,
    name: 'app',
    start: ['node', 'app.js'],
    startTimeout: 50,
    listen: [{ name: 'http', proto: 'tcp', default: '127.0.0.1:8137' }],
    health: { probe: { http: 'http:/' }, interval: 0.2, badFor: 30 },
    state: { class: 'none' },
    shadow: { window: 1 },
    ...more
  })

/** Source of a server that listens on the default address above. */
export const serve =
  "require('http').createServer((q, r) => r.end('ok')).listen(8137, '127.0.0.1');"

/** `ota.json` fields for a stateful app whose schema does not change. */
export const stateful = {
  state: { class: 'snapshot', schema: 1, from: [1] },
  check: { run: ['node', 'check.js'] }
}

type Json = Readonly<Record<string, unknown>>

interface App {
  /** Folder below `fixtures/apps`, or the files themselves. */
  readonly from: string | Readonly<Record<string, string>>
  /** Overrides for its `ota.json`. */
  readonly ota?: Json
  readonly local?: Partial<LocalApp>
}

type Options = Partial<PreInstallOptions>

/** A home in which tests install releases and run shadows. */
export class ShadowFixture {
  readonly home: Home
  readonly disk = realDisk()
  readonly events: Event[] = []
  readonly logged: { readonly event: string; readonly facts: LogFacts }[] = []
  #op = 0

  private constructor(folder: string) {
    this.home = new Home(this.disk, join(folder, 'home'))
  }

  static async open(folder: string): Promise<ShadowFixture> {
    // When running as root, the jail's user must be able to reach this folder.
    await mkdir(folder, { recursive: true })
    await chmod(folder, 0o755)
    const fixture = new ShadowFixture(folder)
    await mkdir(fixture.home.path, { mode: 0o700 })
    await fixture.home.prepare()
    return fixture
  }

  async install(release: string, { from, ota = {}, local = {} }: App): Promise<void> {
    const tree = this.home.tree(release)
    await mkdir(tree, { recursive: true })
    if (typeof from === 'string') await cp(`fixtures/apps/${from}`, tree, { recursive: true })
    else for (const [name, text] of Object.entries(from)) await writeFile(join(tree, name), text)
    const path = join(tree, 'ota.json')
    const base = JSON.parse(await readFile(path, 'utf8')) as Json
    await writeFile(path, JSON.stringify({ ...base, ...ota }))
    const facts = { platform: 'linux', arch: 'x64', node: '20.20.2', daemon: '0.1.0' }
    const read = await readOtaJson(this.disk, tree)
    const spec = makeRunSpec({ release, ota: read }, { ...noLocalApp, ...local }, facts)
    await writeParams(this.disk, this.home, { release, ota: read })
    await writeRunSpec(this.disk, this.home.runSpec(release), spec)
  }

  /** Writes live state for the running release. */
  async live(release: string, files: Readonly<Record<string, string>>): Promise<Pair> {
    const gen = '1-1'
    const folder = this.home.places(release, gen).state
    await mkdir(folder, { recursive: true, mode: 0o700 })
    for (const [name, text] of Object.entries(files)) await writeFile(join(folder, name), text)
    return { release, gen }
  }

  rehearsal(options: Options = {}): PreInstallCheck {
    const log = (event: string, facts: LogFacts = {}): void =>
      void this.logged.push({ event, facts })
    return new PreInstallCheck({
      clock: realClock(),
      disk: this.disk,
      log,
      home: this.home,
      state: { rehearse: async (op) => await Promise.resolve({ tag: 'rehearsed', op }) },
      verify: async () => await Promise.resolve(null),
      sandboxOf: (spec) => runners.programOf(spec),
      app: () => null,
      onEvent: (event) => void this.events.push(event),
      jail: async () => await Promise.resolve<JailLookup>(jail),
      watches: async () => await Promise.resolve('full'),
      ...options
    })
  }

  /** Runs snapshot, rehearsal and shadow for one operation, then cleans up. */
  async shadow(
    release: string,
    overrides: Partial<PreInstallCommand & { tag: 'shadow' }> = {},
    options: Options = {}
  ): Promise<{ readonly event: Event | null; readonly report: ShadowReport | null }> {
    const op = ++this.#op
    const rehearsal = this.rehearsal(options)
    const request = { op, release, from: overrides.from ?? null }
    await rehearsal.perform({ tag: 'snapshot', ...request })
    await rehearsal.perform({ tag: 'rehearse', ...request })
    const policies = { shadow: 'prefer', egress: 'prefer', ...overrides } as const
    const event = withoutTiming(await rehearsal.perform({ ...policies, tag: 'shadow', ...request }))
    await rehearsal.perform({ tag: 'end-shadow', op })
    return { event, report: await readShadowReport(this.disk, this.home.path, release) }
  }
}

/** Strips the variable startup time so that events can be compared. */
function withoutTiming(event: Event | null): Event | null {
  if (event?.tag !== 'shadowed') return event
  const { tag, op, shadow, egress } = event
  return { tag, op, shadow, egress }
}
