// Pauses on real connections. The seeded histories and unit/library/choices have the rest.
import { setTimeout as sleep } from 'node:timers/promises'
import test, { type TestContext } from 'brittle'
import { KIB, MIB } from '../../../../lib/core/base/units.ts'
import { check } from '../../../../lib/library/updater/open.ts'
import { noise, writeTree } from '../../../support/core/artifact/trees.ts'
import { bareProject, runScript, skipWithoutBare } from '../../../support/library/bare.ts'
import { LoopbackPublisher } from '../../../support/library/loopback-publisher.ts'
import { AppConnection, PeerApp } from '../../../support/library/peer-app.ts'
import { socketTimeout } from '../../../support/library/subscription-helpers.ts'
import {
  appOptions,
  publishVersion,
  runApp,
  startApp
} from '../../../support/library/updater-helpers.ts'
import { until } from '../../../support/wait.ts'

async function openOnSwarm(t: TestContext, publisher: LoopbackPublisher, name: string) {
  const app = new PeerApp(publisher, name, { sharesStore: false })
  t.teardown(() => app.close(), { order: 1 })
  const bundled = await writeTree(publisher.folder(`${name}-app`), { 'main.js': '' })
  const options = { ...appOptions(publisher, `${name}/updates`), bundled, swarm: app.swarm }
  return { app, updater: await startApp(t, { ...options, peers: [], background: true }) }
}

for (const side of ['an upload', 'a download'] as const) {
  test(`a pause ends ${side}, and leaves the app's connection`, socketTimeout, async (t) => {
    const publisher = await LoopbackPublisher.create(t)
    await publisher.release(1, { data: noise(4 * MIB, 1) })
    const [a, b] = [await openOnSwarm(t, publisher, 'a'), await openOnSwarm(t, publisher, 'b')]
    const visit = await a.app.dialPublisher()
    await until(() => a.updater.next !== null)
    visit.destroy()
    const delay = { ms: 20 }
    const connection = await new AppConnection([a.app, b.app], false, () => delay.ms).open()
    const { stream } = connection.ends[1]
    await until(() => stream.rawBytesRead > 64 * KIB, 1)
    delay.ms = 700
    const { updater } = side === 'an upload' ? a : b
    await updater.pause()
    await sleep(1_500)
    delay.ms = 0
    const before = stream.rawBytesRead
    await sleep(1_500)
    t.ok(stream.rawBytesRead - before < KIB, 'only refusals of channels')
    t.alike([b.updater.next, updater.paused], [null, true])
    await updater.resume()
    await until(() => b.updater.next !== null)
    connection.chat()
    await until(() => connection.hasDeliveredAll)
    t.is(connection.damage, null)
  })
}

test('a pause holds for every instance', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const options = { ...appOptions(publisher), invite: publisher.invite() }
  await publishVersion(publisher, 1)
  await runApp(t, options)
  const online = await startApp(t, { ...options, background: true })
  await online.check()
  const other = await startApp(t, options)
  await other.pause()
  await publishVersion(publisher, 2)
  for (const { status, reason } of [await online.update(), await check(options)])
    t.alike([status, reason], ['offline', 'updates are paused'])
  t.ok((await startApp(t, options)).paused, 'and for the next start')
  await startApp(t, { ...options, paused: false })
  await until(() => online.next !== null)
})

test('overlapping checks cause no warning', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  await publishVersion(publisher, 1)
  const options = { ...appOptions(publisher), signal: new AbortController().signal }
  const updater = await startApp(t, options)
  const warnings: Error[] = []
  const record = (warning: Error): void => void warnings.push(warning)
  process.on('warning', record)
  t.teardown(() => void process.off('warning', record))
  for (const ask of [() => updater.check(), () => check(options)]) {
    const results = await Promise.all(Array.from({ length: 20 }, ask))
    t.alike([...new Set(results.map(({ status }) => status))], ['up-to-date'])
  }
  t.alike(warnings, [])
})

test('Bare: pause, resume and skip', socketTimeout, async (t) => {
  if (skipWithoutBare(t)) return
  const [project, publisher] = [await bareProject(t), await LoopbackPublisher.create(t)]
  const options = { ...appOptions(publisher), bootstrap: 'none' as never }
  await publishVersion(publisher, 1)
  await runApp(t, options)
  await publishVersion(publisher, 2)
  const { lines, stderr } = await runScript(
    project,
    `import { openUpdater } from 'upswell/updater'
    const options = ${JSON.stringify(options)}
    const updater = await openUpdater({ ...options, background: true, paused: true })
    const show = async () => console.log((await updater.update()).status, updater.next?.label)
    await updater.confirm(); await show()
    await updater.resume(); await show()
    await updater.skip(); await show()
    await updater.pause(); await show(); await updater.close()`
  )
  const paused = 'offline undefined'
  t.alike(lines, [paused, 'available 1.0.2', 'up-to-date undefined', paused], stderr)
})
