/** What a program tells its signers about its failures, and what it accepts as readings. */
import { existsSync, readFileSync } from 'node:fs'
import test from 'brittle'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { LoopbackPublisher } from '../../../support/library/loopback-publisher.ts'
import { socketTimeout, subscribeTo } from '../../../support/library/subscription-helpers.ts'
import { appOptions, publishVersion, startApp } from '../../../support/library/updater-helpers.ts'
import { until } from '../../../support/wait.ts'

async function statusOf(publisher: LoopbackPublisher, name: string) {
  const find = () => publisher.statuses().find(({ report }) => report.name === name)
  await until(() => find() !== undefined)
  return find()!
}

test('a message reaches the signers only if failures are shared', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const { name: release } = await publishVersion(publisher, 1)
  const fail = async (name: string, options: object, message: string | Error) => {
    const folder = publisher.folder(name)
    const subscription = subscribeTo(t, publisher, { name, folder, ...options })
    await subscription.once('turn')
    subscription.failed(release, 'migration', message)
    const { key, report } = await statusOf(publisher, name)
    t.absent(JSON.stringify(report).includes('secret'), 'the status has no message')
    return await publisher.failuresOf(key)
  }
  t.is(await fail('public', {}, 'a secret'), null)
  const [failure] = (await fail('shared', { shareFailures: true }, new Error('a secret\0'))) ?? []
  t.is(toZ32(failure!.release), release)
  t.is(failure!.message, 'the program could not migrate its data: Error: a secret ')
  t.ok(failure!.output.includes('failures.test'), 'the stack')
})

test("the updater's message outlasts a restart", socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  await publishVersion(publisher, 1)
  const options = { ...appOptions(publisher), name: 'app', shareFailures: true }
  const first = await startApp(t, options)
  await first.confirm()
  await first.fail('crash', `no window ${'é'.repeat(100_000)}`)
  await first.close()
  await startApp(t, { ...options, background: true })
  const messages = async (): Promise<string[]> => {
    const keys = publisher.statuses().map(({ key }) => key)
    const failures = keys[0] === undefined ? [] : await publisher.failuresOf(keys[0])
    return (failures ?? []).map(({ message }) => message)
  }
  await until(async () => (await messages()).length > 0, 2_000)
  t.ok((await messages())[0]?.startsWith('the program crashed: no window éé'))
  t.ok(readFileSync(`${options.folder}/state.json`).byteLength < 10_000, 'it is shortened')
})

test('a subscription checks its readings, and stores them at close', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const { name: running } = await publishVersion(publisher, 1)
  const events: string[] = []
  const options = { name: 'app', running, log: (event: string) => events.push(event) }
  const idle = subscribeTo(t, publisher, options)
  idle.metric('errors', 0)
  await idle.ready()
  t.is((await statusOf(publisher, 'app')).report.recordsErrors, false)
  await idle.close()
  t.absent(existsSync(publisher.folder('follower/analysis.json')), 'none counts before ready')

  const subscription = subscribeTo(t, publisher, options)
  await subscription.ready()
  try {
    subscription.metric('Not a name', 1)
    t.fail('an invalid name was accepted')
  } catch (error) {
    t.ok(isOtaError(error, 'USAGE'))
  }
  subscription.metric('errors', Number.NaN)
  t.ok(events.includes('subscribe.bad-reading'))
  subscription.metric('errors', 1)
  await subscription.close()
  subscription.metric('errors', 1)
  subscribeTo(t, publisher, options)
  await until(() => publisher.statuses().some(({ report }) => report.recordsErrors === true))
  t.pass('the next start has them')
})
