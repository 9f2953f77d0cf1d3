import { appendFileSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import { mayRestart } from '../../../lib/core/cutover/edges/baseline-restart.ts'
import { isQuarantined } from '../../../lib/core/cutover/quarantine.ts'
import { noLocalApp } from '../../../lib/host/deploy/spec/runspec.ts'
import { TestDaemon, releases, type AppName } from '../../support/host/test-daemon.ts'

// Daemon for crash tests: installs FROM, then upgrades until TO runs or is quarantined. Usage:
// `HOME REPO FROM TO [shadow]`, where `shadow` adds a shadow run. If FROM equals TO, the app is
// restarted until a restart commits.
const [home = '', root = '', from = '', to = '', shadowFlag = ''] = process.argv.slice(2)
process.chdir(root)
// Crash only during the upgrade: this process exits after the first install.
const isInstalled = existsSync(join(home, 'current'))
const crashAfter = isInstalled ? process.env['OTA_CRASH_AFTER_EDGE'] : undefined
const testDaemon = await TestDaemon.open(home, {
  ...(crashAfter === undefined ? {} : { crashAfter }),
  ...(shadowFlag === 'shadow'
    ? { local: { ...noLocalApp, shadow: 'prefer', phoneHome: 'prefer' } }
    : {}),
  onLost: () => process.exit(0),
  log: (event, facts) => {
    const line = `${new Date().toISOString()} ${process.pid} ${event} ${JSON.stringify(facts)}\n`
    appendFileSync(join(home, 'driver.log'), line)
  }
})
process.on('SIGTERM', () => process.exit(0))
// The calling test passes valid names.
const [first, second] = [from as AppName, to as AppName]
if (!isInstalled) {
  await testDaemon.upgrade(first)
  await testDaemon.until(({ op, pointer }) => op === null && pointer !== null)
  process.exit(0)
}
if (first === second) await restartOnce()
for (;;) {
  const state = await testDaemon.until(({ op }) => op === null || op.state === 'waiting')
  if (isQuarantined(state, releases[second])) break
  if (state.pointer?.release === releases[second] && state.op === null) break
  await testDaemon.upgrade(second)
}
setInterval(() => undefined, 60_000)

function hasRestarted(): boolean {
  return testDaemon.reports.some(({ again, result }) => again === true && result === 'committed')
}

/** Restarts the app until one restart commits within this process. */
async function restartOnce(): Promise<void> {
  for (;;) {
    const before = await testDaemon.until((state) => hasRestarted() || mayRestart(state))
    if (hasRestarted()) return
    testDaemon.dispatch({ tag: 'restart' })
    await testDaemon.until((state) => state !== before)
  }
}
