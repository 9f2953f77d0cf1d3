/** Tests which recorded failures `status` and `why` display. */
import test from 'brittle'
import { failureRows } from '../../../../lib/cli/node/views/why.ts'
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

const trace = (job: number, folder = `/srv/ota/versions/${'o'.repeat(52)}/`) =>
  [
    `12:00:0${job} job ${job}: TypeError: no cart`,
    `    at pay (file://${folder}lib/pay.js:4:2)`,
    `    at run (${folder}node_modules/queue/index.js:9:1) {`,
    "  code: 'CART'",
    '}'
  ].join('\n')

const rowsOf = (...outputs: string[]) =>
  failureRows(outputs.map((output) => failure('a', output)))
    .filter(([label]) => label === '')
    .map(([, text]) => text)

test('each error is shown once, with paths relative to the release', (t) => {
  const output = [1, 2, 3].map((job) => trace(job)).join('\n')
  const once = [
    '| 12:00:03 job 3: TypeError: no cart  [2 times]',
    '|     at pay (lib/pay.js:4:2)',
    '|     at run (node_modules/queue/index.js:9:1) {',
    "|   code: 'CART'",
    '| }'
  ]
  for (const cut of [38, 50, 150]) t.alike(rowsOf(output.slice(cut)), once, `cut at ${cut}`)
  t.alike(rowsOf(output.slice(50), trace(4)), [...once, 'the same output as above'])
  t.alike(rowsOf(trace(1), `${trace(2)}\nbye`).slice(5), ['| bye'])
  const lines = ['12:00:01 port 5432 refused', 'port 6379 refused', '12:00:02 port 5432 refused']
  t.alike(rowsOf(lines.join('\n')), [`| ${lines[1]}`, `| ${lines[2]}  [2 times]`])
  t.ok(rowsOf(trace(1, '/usr/lib/'))[1]!.includes('/usr/lib/lib/pay.js'))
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
  t.ok((await firstLine()).startsWith('PROBLEM  no working app'), await firstLine())
})
