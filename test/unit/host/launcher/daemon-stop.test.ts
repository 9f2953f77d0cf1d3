import test from 'brittle'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { noop } from '../../../../lib/core/base/noop.ts'
import { DaemonSupervisor } from '../../../../lib/host/launcher/daemon-supervisor.ts'
import { startTime } from '../../../../lib/host/launcher/process/pid-files.ts'
import { waitFor } from '../../../support/wait.ts'

/** At SIGTERM, it sends its first helper another signal and records which one ended it. */
const daemon = `const fs = require('fs')
const [asked, left] = [0, 1].map(() => require('child_process').spawn('sleep', ['60']))
asked.on('exit', (_, signal) => (fs.writeFileSync('signal', signal), process.exit()))
process.on('SIGTERM', () => setTimeout(() => asked.kill('SIGKILL'), 100))
fs.writeFileSync('left', String(left.pid))
fs.writeFileSync('ready', '')`

test("a stopping daemon's helpers are signalled only after it has exited", async (t) => {
  const home = await t.tmp()
  const supervisor = new DaemonSupervisor(
    { home, daemon: [process.execPath, '-e', daemon] },
    { pids: join(home, 'pids'), onFatalExit: noop, onUnexpectedExit: noop, own: null }
  )
  supervisor.start()
  await waitFor('the daemon', () => existsSync(join(home, 'ready')))
  await supervisor.stop()
  t.is(readFileSync(join(home, 'signal'), 'utf8'), 'SIGKILL')
  const left = Number(readFileSync(join(home, 'left'), 'utf8'))
  await waitFor('the other helper to end', () => startTime(left) === null)
})
