/** Exit code 0 of `ota-node quit` means that nothing runs any more. */
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { EXIT } from '../../../lib/core/base/error-codes.ts'
import { startTime, writePidFile } from '../../../lib/host/launcher/process/pid-files.ts'
import { runNodeCli } from '../../support/cli/node-cli.ts'
import { serveNode } from '../../support/cli/served-node.ts'

/** A node whose launcher exits only after `seconds`, as when its app is slow to stop. */
async function slowNode(t: TestContext, seconds: number) {
  const home = await t.tmp()
  await serveNode(t, home)
  const launcher = spawn('sleep', [`${seconds}`])
  t.teardown(() => void launcher.kill())
  writePidFile(join(home, 'run'), 'launcher.pid', launcher.pid!)
  const quit = async (flags: readonly string[], env = {}): Promise<number> =>
    (await runNodeCli(['quit', '--home', home, ...flags], env)).exit
  return { quit, isRunning: () => startTime(launcher.pid!) !== null }
}

test('quit returns only when the launcher has exited', async (t) => {
  const { quit, isRunning } = await slowNode(t, 2)
  t.is(await quit([]), 0)
  t.absent(isRunning())
})

test('quit fails at its time limit, and does not wait when a hook calls it', async (t) => {
  const { quit, isRunning } = await slowNode(t, 600)
  t.is(await quit(['--timeout', '1s']), EXIT.TIMEOUT)
  t.is(await quit([], { OTA_OP: '1' }), 0)
  t.ok(isRunning())
})
