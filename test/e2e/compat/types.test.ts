/** TypeScript programs that follow the manual compile against this version. */
import test from 'brittle'
import { repoRoot } from '../../support/paths.ts'
import { compile, install } from '../../support/types/consumer.ts'

const programs: Readonly<Record<string, string>> = {
  inferredSubscription: `
      declare const annotated: Upswell.Subscription
      let opened = Upswell.subscribe({ network: 'id', folder: 'folder' })
      opened = annotated`,
  updaterWrapper: `
      type Updater = import('upswell/updater').Updater
      type Event = import('upswell/updater').UpdaterEvent
      declare const inner: Updater
      class Wrapper implements Pick<Updater, 'on'> {
        on<T extends Event['tag']>(tag: T, listener: (event: Extract<Event, { readonly tag: T }>) => void) {
          return inner.on(tag, listener)
        }
      }
      declare const result: import('upswell/updater').CheckResult
      const logged: Record<string, unknown> = result`,
  nodeLinkDouble: `
      const fails = () => Promise.reject(new Error())
      const double: Upswell.NodeLink = {
        status: fails, why: fails, on: () => () => {}, once: fails, apply: fails, hold: fails,
        unhold: fails, vote: fails, close() {}, async *[Symbol.asyncIterator]() {}
      }`,
  releaseDouble: `
      const release: Upswell.ReleaseInfo = {
        id: 'id', channel: 'stable', epoch: 0, seq: 1, label: '1.0.0', notes: '', kind: 'code', bytes: 1
      }
      const turn: Upswell.SubscriptionEvent = { tag: 'turn', release, first: false }
      const halted: Upswell.SubscriptionEvent = { tag: 'halted', release, undo: false, back: null }`,
  metric: `
      declare const subscription: Upswell.Subscription
      subscription.metric('errors', 1)
      const record: (...reading: Parameters<Upswell.Subscription['metric']>) => void = subscription.metric
      // @ts-expect-error The value is a number.
      subscription.metric('errors', 'one')
      const recorder: Pick<Upswell.Subscription, 'metric'> = subscription
      recorder.metric('errors', 0)
      declare const updater: import('upswell/updater').Updater
      const banner: { notices(): object; onNotice(listener: () => void): unknown } = updater`,
  bootstrapAsObjects: `
      const options: Upswell.SubscribeOptions = {
        network: 'id', folder: 'folder', bootstrap: ['dht.test:1', { host: 'dht.test', port: 2 }]
      }
      const updater: import('upswell/updater').UpdaterOptions = options
      options.bootstrap?.map((node) => (typeof node === 'string' ? node : node.host))
      // @ts-expect-error An entry needs its port.
      Upswell.subscribe({ ...options, bootstrap: [{ host: 'dht.test' }] })`
}

test('programs that were written for 0.34.0 compile', async (t) => {
  const folder = await t.tmp()
  install(folder)
  const blocks = Object.entries(programs).map(([name, body]) => `namespace ${name} {${body}\n}`)
  const source = ["import * as Upswell from 'upswell'", ...blocks].join('\n')
  t.alike(compile(folder, source), { exit: 0, output: '' })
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
