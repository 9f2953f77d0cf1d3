import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { noLocalApp, type LocalApp } from '../../../lib/host/deploy/spec/runspec.ts'
import { findJail } from '../../../lib/host/sandbox/jail/jail.ts'
import type { Reason } from '../../../lib/core/cutover/failure-reasons.ts'
import { releases, type AppName } from '../../support/host/test-daemon.ts'
import { requestApp, tryUpgrade, launchedHome, openDaemon } from '../../support/host/test-host.ts'

/**
 * Upgrades to faulty fixture apps. Each must end on the previous version with a specific reason.
 */
interface FaultyApp {
  readonly app: AppName
  readonly what: string
  readonly reason: Reason
  /** The previous version; `good` by default. */
  readonly after?: AppName
  readonly local?: Partial<LocalApp>
  /** A file that is created in the app's temporary folder when its warm period ends. */
  readonly trigger?: string
}

const noShadow: LocalApp = { ...noLocalApp, shadow: 'off', phoneHome: 'off' }
const hasJail = (await findJail()).tag === 'jail'

const faultyApps: readonly FaultyApp[] = [
  { app: 'crashing', what: 'crashes at once', reason: 'exit' },
  { app: 'exiting', what: 'exits with 0', reason: 'exit' },
  { app: 'sluggish', what: 'is not ready in time', reason: 'start-timeout' },
  { app: 'hanging', what: 'hangs', reason: 'health' },
  { app: 'leaking', what: 'exceeds its memory limit', reason: 'over-limit' },
  { app: 'late', what: 'crashes after the warm period', reason: 'crash-loop', trigger: 'full' }
]

const jailed: readonly FaultyApp[] = [
  {
    app: 'phoning',
    what: 'phones home',
    reason: 'phone-home',
    local: { shadow: 'require', phoneHome: 'require' }
  },
  {
    app: 'stubborn',
    what: 'refuses to stop',
    reason: 'stop-timeout',
    local: { shadow: 'require' }
  },
  { app: 'lossy', what: 'loses a kind of its state', reason: 'kind-lost', after: 'stateful1' }
]

async function expectRejected(t: TestContext, faulty: FaultyApp): Promise<void> {
  const { app, reason, after = 'good', local = {}, trigger } = faulty
  const path = await launchedHome(t)
  const daemon = await openDaemon(t, path, { local: { ...noShadow, ...local } })
  t.is(await tryUpgrade(daemon, after), after)
  // Add data that the migration can lose.
  if (after === 'stateful1') for (const id of ['ada', 'bob']) await requestApp(daemon, `/${id}`, id)
  const before = await requestApp(daemon, '/healthz')
  if (trigger !== undefined) {
    void daemon
      .until(({ op }) => op?.state === 'trial' && !op.warm)
      .then(() => writeFileSync(join(path, 'tmp', 'app', trigger), ''))
  }
  t.is(await tryUpgrade(daemon, app), after, 'the previous version is active')
  t.is(await requestApp(daemon, '/healthz'), before, 'and serves')
  const report = daemon.reports.at(-1)
  t.is(report?.release, releases[app])
  t.is(report?.reason, reason)
  t.is(report?.why, 'own', 'the failure is attributed to the release')
  const { quarantine } = await daemon.until(() => true)
  t.ok(
    quarantine.some(
      (entry) => entry.active && entry.release === releases[app] && entry.code === reason
    ),
    'it is quarantined'
  )
}

for (const faulty of faultyApps) {
  test(`S70 a version that ${faulty.what} is rolled back`, { timeout: 240_000 }, async (t) => {
    await expectRejected(t, faulty)
  })
}

for (const faulty of jailed) {
  const skip = hasJail ? undefined : { skip: true }
  test(
    `a version that ${faulty.what} never becomes active`,
    { timeout: 240_000, ...skip },
    async (t) => {
      await expectRejected(t, faulty)
    }
  )
}

test('a version that refuses to stop is killed and replaced', { timeout: 240_000 }, async (t) => {
  const daemon = await openDaemon(t, await launchedHome(t), { local: noShadow })
  t.is(await tryUpgrade(daemon, 'stubborn'), 'stubborn')
  t.is(await requestApp(daemon, '/'), 'stubborn')
  t.is(await tryUpgrade(daemon, 'good'), 'good')
  t.is(await requestApp(daemon, '/'), 'good')
  const { slots } = await daemon.deployer.view()
  const left = [slots.a, slots.b].filter((slot) => slot?.release === releases.stubborn)
  t.is(left.length, 0, 'no files remain')
})
