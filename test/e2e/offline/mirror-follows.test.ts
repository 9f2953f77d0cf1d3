/** A server that only has a mirror installs a release once a reporting server has completed it. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import test from 'brittle'
import { loopback } from '../../support/cli/in-process-cli.ts'
import { runNodeCli } from '../../support/cli/node-cli.ts'
import { Signers } from '../../support/cli/signers.ts'
import { binPath } from '../../support/paths.ts'
import { reservePort } from '../../support/ports.ts'
import { removeTree } from '../../support/remove-tree.ts'
import { waitFor } from '../../support/wait.ts'

test('a mirror carries the verdict of the fleet', { timeout: 600_000 }, async (t) => {
  const signers = new Signers(await t.tmp())
  const signing = ['--passphrase-fd', '3']
  const address = [...loopback, '--port', String(await reservePort())]
  await signers.must(
    'a',
    'init',
    '--name',
    'demo',
    '--solo',
    '--memory',
    '64MiB',
    ...signing,
    ...address
  )
  await signers.must('a', 'invite', '--slots', '65535', '-o', 'demo.invite', ...signing)
  const release = async (version: string, ...flags: string[]): Promise<void> => {
    // A data release starts no program.
    signers.writeBuild('build', version, {
      start: undefined,
      listen: undefined,
      health: undefined,
      handover: undefined,
      state: undefined
    })
    await signers.must('a', 'release', 'build', '--plan', 'fast', ...signing, ...flags)
  }
  const start = (home: string, ...flags: string[]): (() => Promise<unknown>) => {
    const run = ['run', '--home', home, '--invite', 'demo.invite', ...loopback, ...flags]
    const node = spawn(process.execPath, [binPath('ota-node'), ...run], {
      cwd: signers.folder,
      stdio: 'ignore'
    })
    const closed = once(node, 'close')
    const stop = (): Promise<unknown> => (node.kill(), closed)
    // Several nodes use one home in turn, and the last may still run.
    t.teardown(stop, { order: -2 })
    t.teardown(() => removeTree(signers.file(home)), { order: -1 })
    return stop
  }
  const says = (command: string, text: RegExp): Promise<void> =>
    waitFor(
      String(text),
      async () => text.test((await runNodeCli([command, '--home', signers.file('far')])).stdout),
      { everyMs: 500, timeoutMs: 180_000 }
    )
  const exportMirror = async (): Promise<string> =>
    (await signers.run('a', 'export', '--mirror', 'mirror')).stderr

  // The two never run together, so they cannot become peers.
  const stopNear = start('near', '--slot', '1')
  await release('1.0.0', '--wait')
  await signers.must('a', 'export', '--mirror', 'mirror')
  await stopNear()
  const far = ['--slot', '2', '--mirror', signers.file('mirror')]
  let stopFar = start('far', ...far)
  await says('status', /running +1\.0\.0/)
  await stopFar()
  await release('1.1.0', '--alone')
  t.ok((await exportMirror()).includes('nodes that have only this mirror wait'))
  stopFar = start('far', ...far)
  await says('why', /waiting for the mirror/)
  await stopFar()

  const stopNearAgain = start('near', '--slot', '1')
  await release('1.1.0', '--wait')
  await stopNearAgain()
  t.absent((await exportMirror()).includes('only this mirror'))
  t.is(readdirSync(signers.file('mirror/members')).length, 1)
  start('far', ...far)
  await says('status', /running +1\.1\.0/)
})
