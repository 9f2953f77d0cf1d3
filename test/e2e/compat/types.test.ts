/** TypeScript programs that were written for a released version compile against this one. */
import { execFileSync } from 'node:child_process'
import { existsSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { repoRoot } from '../../support/paths.ts'
import { compile, install } from '../../support/types/consumer.ts'
import { releases, sampleOf } from './builds.ts'

const release0320 = '9132329b'
const commits = [...releases.map(({ name }) => name), release0320]

interface Program {
  /** The first and the last release against which it compiled. Default: the oldest and the newest. */
  readonly since?: string
  readonly until?: string
  readonly source: string
}

const subscriptionMembers = `
  network: 'id', async ready() {}, on: () => () => {}, once: () => Promise.reject(new Error()),
  releases: () => [], params: () => ({}), peers: () => [], eras: () => [], count() {},
  vote: async () => true, freshness: () => ({ state: 'none', ageMs: null, withheld: false }),
  async fetch(release, folder) { void [release.length, folder.length] }, running() {},
  runs: () => null, failed(release, cause) { void [release.length, cause.length] },
  async suspend() {}, async resume() {}, async close() {}, async *[Symbol.asyncIterator]() {}`

const programs: Readonly<Record<string, Program>> = {
  subscriptionDouble: {
    until: '4ee948f',
    source: `
      const double: Upswell.Subscription = { ${subscriptionMembers} }
      const returned: ReturnType<typeof Upswell.subscribe> = double
      const replacement: typeof Upswell.subscribe = () => double
      declare const Base: new () => Omit<Upswell.Subscription, 'metric'>
      class Double extends Base implements Upswell.Subscription {}
      interface Extended extends Upswell.Subscription { readonly calls: number }
      const extended: Extended = { ...double, calls: 0 }`
  },
  inferredSubscription: {
    source: `
      declare const annotated: Upswell.Subscription
      let opened = Upswell.subscribe({ network: 'id', folder: 'folder' })
      opened = annotated`
  },
  bootstrapAsStrings: {
    until: '4ee948f',
    source: `
      declare const options: Upswell.SubscribeOptions
      const nodes: readonly string[] | undefined = options.bootstrap
      const first: string | undefined = options.bootstrap?.[0]
      const hosts = options.bootstrap?.map((node) => node.split(':')[0])
      for (const node of options.bootstrap ?? []) node.startsWith('10.')
      declare const passed: Parameters<typeof Upswell.subscribe>[0]
      const copy: string[] = [...(passed.bootstrap ?? [])]`
  },
  bootstrapPassedOn: {
    since: 'b684761',
    until: '4ee948f',
    source: `
      declare const options: Upswell.SubscribeOptions
      declare const updater: import('upswell/updater').UpdaterOptions
      declare const { createPublisher }: typeof import('upswell/publish')
      createPublisher({ network: { bootstrap: options.bootstrap ?? [] } })
      createPublisher({ network: updater })
      const nodes: readonly string[] | undefined = updater.bootstrap
      declare const network: import('upswell/publish').NetworkOptions
      network.bootstrap?.map((node) => node.split(':'))`
  },
  updaterDouble: {
    since: 'b684761',
    source: `
      const answer = { status: 'offline', release: null, reason: '' } as const
      const double: import('upswell/updater').Updater = {
        current: { id: null, label: '1.0.0', path: '/app' }, next: null, url: (file) => file,
        async confirm() {}, async fail() {}, apply: async () => false, metric() {},
        check: async () => answer, update: async () => answer, on: () => () => {}, async close() {}
      }
      const replacement: typeof import('upswell/updater').openUpdater = async () => double`
  },
  updaterWrapper: {
    since: 'b684761',
    source: `
      type Updater = import('upswell/updater').Updater
      type Event = import('upswell/updater').UpdaterEvent
      declare const inner: Updater
      class Wrapper implements Pick<Updater, 'on'> {
        on<T extends Event['tag']>(tag: T, listener: (event: Extract<Event, { readonly tag: T }>) => void) {
          return inner.on(tag, listener)
        }
      }
      declare const result: import('upswell/updater').CheckResult
      const logged: Record<string, unknown> = result`
  },
  nodeLinkDouble: {
    source: `
      const fails = () => Promise.reject(new Error())
      const double: Upswell.NodeLink = {
        status: fails, why: fails, on: () => () => {}, once: fails, apply: fails, hold: fails,
        unhold: fails, vote: fails, close() {}, async *[Symbol.asyncIterator]() {}
      }`
  },
  releaseDouble: {
    source: `
      const release: Upswell.ReleaseInfo = {
        id: 'id', channel: 'stable', epoch: 0, seq: 1, label: '1.0.0', notes: '', kind: 'code', bytes: 1
      }
      const turn: Upswell.SubscriptionEvent = { tag: 'turn', release, first: false }
      const halted: Upswell.SubscriptionEvent = { tag: 'halted', release, undo: false, back: null }`
  },
  metric: {
    since: release0320,
    source: `
      declare const subscription: Upswell.Subscription
      subscription.metric('errors', 1)
      const record: (...reading: Parameters<Upswell.Subscription['metric']>) => void = subscription.metric
      // @ts-expect-error The value is a number.
      subscription.metric('errors', 'one')
      const recorder: Pick<Upswell.Subscription, 'metric'> = subscription
      recorder.metric('errors', 0)
      const double: Upswell.Subscription = {
        ${subscriptionMembers}, metric(name, value) { void [name.length, value.toFixed()] }
      }`
  },
  bootstrapAsObjects: {
    since: release0320,
    source: `
      const options: Upswell.SubscribeOptions = {
        network: 'id', folder: 'folder', bootstrap: ['dht.test:1', { host: 'dht.test', port: 2 }]
      }
      const updater: import('upswell/updater').UpdaterOptions = options
      options.bootstrap?.map((node) => (typeof node === 'string' ? node : node.host))
      // @ts-expect-error An entry needs its port.
      Upswell.subscribe({ ...options, bootstrap: [{ host: 'dht.test' }] })`
  }
}

/** One source file with every program that was valid for any of these releases. */
function sourceFor(...names: readonly string[]): string {
  const isValid = ({ since, until }: Program): boolean =>
    commits
      .slice(since ? commits.indexOf(since) : 0, until ? commits.indexOf(until) + 1 : undefined)
      .some((name) => names.includes(name))
  const blocks = Object.entries(programs)
    .filter(([, program]) => isValid(program))
    .map(([name, { source }]) => `namespace ${name} {${source}\n}`)
  return ["import * as Upswell from 'upswell'", ...blocks].join('\n')
}

/** Compiles the declarations of a release's entry points from git history. */
function emitDeclarations(commit: string, cwd: string): void {
  const paths = ['lib', 'package.json', 'tsconfig.json']
  const input = execFileSync('git', ['archive', commit, ...paths], { maxBuffer: 2 ** 26 })
  execFileSync('tar', ['-x'], { cwd, input })
  symlinkSync(join(repoRoot, 'node_modules'), join(cwd, 'node_modules'))
  const files = ['', 'updater', 'library/updater', 'publish/api', 'publisher/api']
    .map((folder) => join('lib', folder, 'index.ts'))
    .filter((file) => existsSync(join(cwd, file)))
  const project = { extends: './tsconfig.json', include: [], files }
  writeFileSync(join(cwd, 'types.json'), JSON.stringify(project))
  const tsc = join(repoRoot, 'node_modules', '.bin', 'tsc')
  execFileSync(tsc, ['-p', 'types.json', '--noCheck', '--emitDeclarationOnly'], { cwd })
}

test('the programs of every release compile against this version', async (t) => {
  const folder = await t.tmp()
  install(folder)
  t.alike(compile(folder, sourceFor(...commits)), { exit: 0, output: '' })
})

test('a program that emits declarations can name the types that it infers', async (t) => {
  const folder = await t.tmp()
  install(folder, repoRoot, { declaration: true })
  const source = `
    import { subscribe, type SubscribeOptions, type SubscriptionEventOf } from 'upswell'
    export const open = (options: SubscribeOptions) => subscribe(options)
    export const onBeta = (options: SubscribeOptions) => ({ ...options, channel: 'beta' })
    export const dated = (event: SubscriptionEventOf<'release'>) => ({ ...event, atMs: 0 })
    export const noticesOf = (options: SubscribeOptions) => subscribe(options).notices()`
  t.alike(compile(folder, source), { exit: 0, output: '' })
})

for (const name of [...sampleOf(releases).map((release) => release.name), release0320]) {
  test(`the programs for ${name} compile against that release`, async (t) => {
    const [root, folder] = [await t.tmp(), await t.tmp()]
    emitDeclarations(name, root)
    install(folder, root)
    t.alike(compile(folder, sourceFor(name)), { exit: 0, output: '' })
  })
}
