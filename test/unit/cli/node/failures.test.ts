/** Tests which recorded failures `status` and `why` display. */
import test from 'brittle'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import type { Failure } from '../../../../lib/host/deploy/diagnostics/failure-store.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { idOfStatement } from '../../../support/core/statements.ts'
import { runNodeCli } from '../../../support/cli/node-cli.ts'
import { second, serveNode } from '../../../support/cli/served-node.ts'

function failure(release: string, output: string): Failure {
  const cause = { message: 'exited', exitCode: 1, signal: null, errno: null, probe: null }
  return { release, atMs: 0, source: 'app', ...cause, output }
}

test('status and why show the failures of the releases they are about', async (t) => {
  const home = await t.tmp()
  const next = toZ32(idOfStatement(second))
  const failures = [failure('o'.repeat(52), 'OBSOLETE'), failure(next, 'NEXT')]
  const box = await serveNode(t, home, failures)
  failures.push(failure(box.node.runs() ?? '', 'RUNNING'))
  const shown = async (...args: string[]) => {
    const { stdout } = await runNodeCli([...args, '--home', home], {})
    return stdout.match(/OBSOLETE|NEXT|RUNNING/g)?.join() ?? ''
  }
  t.ok(/^(NEXT,)?RUNNING$/.test(await shown('status')))
  t.is(await shown('why'), 'NEXT,RUNNING')
  t.is(await shown('why', next, '--long'), 'NEXT')
})

test('why begins with an app that is down, and not with the turn of the next release', async (t) => {
  const home = await t.tmp()
  const failures: Failure[] = []
  const box = await serveNode(t, home, failures)
  const firstLine = async (): Promise<string> =>
    (await runNodeCli(['why', '--home', home], {})).stdout.split('\n')[0]!
  const { deployer } = box
  const [running, slot] = [box.node.runs()!, deployer.routed!]
  failures.push(failure(running, 'option --prune cannot be specified more than once'))
  t.ok((await firstLine()).startsWith('waiting: '), 'an earlier failure does not count')
  deployer.broken.add(running)
  deployer.slots[slot] = null
  deployer.tell({ tag: 'exited', slot, restarting: false })
  await box.run(3 * MINUTE)
  t.ok((await firstLine()).startsWith('no working app'), await firstLine())
})
