import test from 'brittle'
import { formatProgress } from '../../../../lib/core/base/format-progress.ts'
import { Output } from '../../../../lib/cli/shared/output.ts'
import { openTerminal } from '../../../support/cli/terminal-emulator.ts'

const options = { program: 'p', json: false, long: false, quiet: false, verbose: false }

/** An output whose streams share one screen, which is that of a terminal emulator. */
function createOutput(isTTY: boolean) {
  const terminal = openTerminal({ columns: 21, rows: 5 })
  const stream = { ...terminal.stream, isTTY }
  return { out: new Output(stream, stream, { ...options, progress: true }), screen: terminal.read }
}

test('progress: a log gets each phase once', async (t) => {
  const { out, screen } = createOutput(false)
  for (const phase of ['syncing', 'counting', 'syncing', 'counting']) out.progress(phase, '1 peer')
  t.is(out.status(['rolling out']), false)
  t.alike(await screen(), ['syncing', 'counting'])
})

test('progress: a terminal keeps nothing of lines wider or higher than itself', async (t) => {
  const { out, screen } = createOutput(true)
  out.note('first')
  out.progress('packing', '/a/path/that/is/longer/than/a/row')
  t.ok((await screen()).length > 2)
  t.is(out.status(['version 2 is rolling out to the fleet', '1', '2', '3', '4']), true)
  t.alike(await screen(), ['first', 'version 2 is rolling', 'out to the fleet', '1', '2'])
  out.status(['done'])
  t.alike(await screen(), ['first', 'done'])
  out.result('end', null, 'last')
  t.alike(await screen(), ['first', 'last'])
})

test('progress: the time left is estimated after a second and some of the work', (t) => {
  t.is(formatProgress(1e5, 2e8, 80_000), '100.0 kB of 200.0 MB')
  t.is(formatProgress(1e6, 8e6, 500), '1.0 MB of 8.0 MB')
  t.is(formatProgress(1e6, 8e6, 1_000), '1.0 MB of 8.0 MB, 7 s left')
  t.is(formatProgress(0, 8e6, 5_000), '0 B of 8.0 MB')
  t.is(formatProgress(8e6, 8e6, 5_000), '8.0 MB of 8.0 MB')
})
