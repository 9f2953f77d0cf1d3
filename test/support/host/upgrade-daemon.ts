import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { TestDaemon, releases } from './test-daemon.ts'

// Daemon process for tests: installs "good", upgrades to "better" and keeps running. Arguments:
// `HOME REPO`.
const [home = '', root = ''] = process.argv.slice(2)
process.chdir(root)
// Crash only during the upgrade: this process exits after the first install.
const isInstalled = existsSync(join(home, 'current'))
const crashAfter = isInstalled ? process.env['OTA_CRASH_AFTER_EDGE'] : undefined
const daemon = await TestDaemon.open(home, {
  ...(crashAfter === undefined ? {} : { crashAfter }),
  onLost: () => process.exit(0)
})
process.on('SIGTERM', () => process.exit(0))
for (const name of ['good', 'better'] as const) {
  for (;;) {
    const state = await daemon.until(({ op }) => op === null || op.state === 'waiting')
    const running = state.pointer?.release
    if (running === releases.better && state.op === null) break
    if (running === releases.good && name === 'good') break
    await daemon.upgrade(name)
    await daemon.until(({ op }) => op === null || op.state === 'waiting')
  }
  if (!isInstalled) process.exit(0)
}
setInterval(() => undefined, 60_000)
