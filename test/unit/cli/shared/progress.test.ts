import test from 'brittle'
import { formatProgress } from '../../../../lib/core/base/format-progress.ts'
import { Output } from '../../../../lib/cli/shared/output.ts'

const options = { program: 'p', json: false, long: false, quiet: false, verbose: false }

/** An output whose streams share one screen. `screen` applies the control codes. */
function createOutput(isTTY: boolean) {
  let written = ''
  const stream = { isTTY, columns: 21, rows: 5, write: (text: string) => (written += text) }
  const screen = (): string[] => {
    const rows = ['']
    for (const part of written.replaceAll('\u001b[', '\0').split(/(\n|\r\0K|\0A)/)) {
      if (part === '\n') rows.push('')
      else if (part === '\0A') rows.pop()
      else rows.push(part === '\r\0K' ? rows.pop()!.slice(0, 0) : rows.pop()! + part)
    }
    return rows
  }
  return { out: new Output(stream, stream, { ...options, progress: true }), screen }
}

test('progress: a log gets each phase once', (t) => {
  const { out, screen } = createOutput(false)
  for (const phase of ['syncing', 'counting', 'syncing', 'counting']) out.progress(phase, '1 peer')
  t.is(out.status(['rolling out']), false)
  t.alike(screen(), ['syncing', 'counting', ''])
})

test('progress: a terminal keeps nothing of lines wider or higher than itself', (t) => {
  const { out, screen } = createOutput(true)
  out.note('first')
  out.progress('packing', '/a/path/that/is/longer/than/a/row')
  t.ok(screen().every((row) => row.length <= 20))
  t.is(out.status(['version 2 is rolling out to the fleet', '1', '2', '3', '4']), true)
  t.alike(screen(), ['first', 'version 2 is', 'rolling out to the', 'fleet', '1'])
  out.status(['done'])
  t.alike(screen(), ['first', 'done'])
  out.result('end', null, 'last')
  t.alike(screen(), ['first', 'last', ''])
})

test('progress: the time left is estimated after a second', (t) => {
  t.is(formatProgress(1e6, 8e6, 500), '1.0 MB of 8.0 MB')
  t.is(formatProgress(1e6, 8e6, 1_000), '1.0 MB of 8.0 MB, 7 s left')
  t.is(formatProgress(0, 8e6, 5_000), '0 B of 8.0 MB')
  t.is(formatProgress(8e6, 8e6, 5_000), '8.0 MB of 8.0 MB')
})
