// What a service writes to the systemd journal.
import test from 'brittle'
import { fromText, toText } from '../../../../lib/core/base/bytes.ts'
import { JournalOutput } from '../../../../lib/cli/node/journal-output.ts'
import { journalLog } from '../../../../lib/cli/node/views/terminal-log.ts'

function openJournal() {
  const writes: string[] = []
  const write = (data: Uint8Array | string): number =>
    writes.push(typeof data === 'string' ? data : toText(data))
  const stream = { writableLength: 0, write }
  return { writes, stream, output: new JournalOutput(stream) }
}

test('events are sentences, and problems have the priority of a warning', (t) => {
  const { writes, stream } = openJournal()
  const log = journalLog(stream)
  log('edge', { edge: 13, state: 'cutover', release: 'j7fmn4fy'.padEnd(52, 'y') })
  log('gossip-data-port', { port: 1, text: 'routine' })
  log('slot-started', { slot: 'a' })
  log('app-exited', { code: 3, signal: null })
  log('seed-failed', { message: 'two\nlines' })
  t.alike(writes, [
    'upswell: j7fmn4fy hand-over started\n',
    '<4>upswell: the app exited with 3\n',
    '<4>upswell: seed failed: two\\nlines\n'
  ])
})

test('the lines of two versions stay whole, also within a character', (t) => {
  const { writes, output } = openJournal()
  const old = fromText('café\nlast words')
  output.write('a', old.subarray(0, 4))
  output.write('b', fromText('one\ntwo\nthr'))
  output.write('a', old.subarray(4))
  output.write('b', fromText('ee\n'))
  output.flush()
  t.alike(writes, ['one\ntwo\n', 'café\n', 'three\n', 'last words\n'])
  output.write('a', new Uint8Array(100_000).fill(65))
  t.is(writes.at(-1)?.length, 100_001, 'an endless line is not buffered')
})

test('output is skipped and counted while the journal is behind', (t) => {
  const { writes, stream, output } = openJournal()
  stream.writableLength = 2_000_000
  output.write('a', fromText('lost\n'))
  stream.writableLength = 0
  output.write('a', fromText('kept\n'))
  t.ok(writes[0]?.includes('too slow for 5 bytes'))
  t.alike(writes.slice(1), ['kept\n'])
})
