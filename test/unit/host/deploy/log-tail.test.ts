import { appendFileSync, mkdtempSync, renameSync, truncateSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { readLogTail, type LogCursor } from '../../../../lib/host/deploy/diagnostics/log-tail.ts'
import { TimedOutputLog } from '../../../../lib/host/launcher/logs.ts'
import { removeTree } from '../../../support/remove-tree.ts'

function openLog(t: TestContext) {
  const home = mkdtempSync(join(tmpdir(), 'upswell-log-'))
  const log = new TimedOutputLog(join(home, 'log'))
  t.teardown(() => log.close())
  t.teardown(() => removeTree(home))
  let cursor: LogCursor | null = null
  return {
    home,
    path: join(home, 'log', 'app.log'),
    write: (text: string, release = 'one') => log.write(Buffer.from(text), release),
    read: async (bytesMax = 1_000) => {
      const tail = await readLogTail(home, cursor, bytesMax)
      cursor = tail.cursor
      const lines = tail.lines.map(({ release, text }) => `${release} ${text}`)
      return tail.skippedBytes > 0 ? [`skipped ${tail.skippedBytes}`, ...lines] : lines
    }
  }
}

test('each line is read once, with its release, across rotation and truncation', async (t) => {
  const { home, path, write, read } = openLog(t)
  t.alike(await read(), [])
  const startMs = Date.now()
  write('a\r\nb')
  t.alike(await read(), ['one a'])
  write('c\n')
  write('d\n', 'two')
  renameSync(path, `${path}.1`)
  write('e\n', 'two')
  t.alike(await read(), ['one bc', 'two d', 'two e'])
  t.alike(await read(), [])
  const { lines } = await readLogTail(home, null, 1_000)
  t.ok(lines.length === 4 && lines.every(({ atMs }) => atMs >= startMs && atMs <= Date.now()))
  truncateSync(path)
  write('\n', 'three')
  t.alike(await read(), ['three '])
})

test('a flood is skipped, and a line without an end does not block the rest', async (t) => {
  const { write, read } = openLog(t)
  write('0123456789\n'.repeat(100))
  t.alike(await read(25), ['skipped 1075', 'one 0123456789', 'one 0123456789'])
  write('x'.repeat(25))
  t.alike(await read(25), [`one ${'x'.repeat(25)}`])
  write('\nlast\n')
  t.alike(await read(25), ['one last'])
})

test('an unfinished line is shown at first, and later once it has stopped growing', async (t) => {
  const { write, read } = openLog(t)
  write('started\nwaiting for lock 7...')
  t.alike(await read(), ['one started', 'one waiting for lock 7...'])
  write('\nwaiting')
  t.alike(await read(), [])
  write(' for lock 8...')
  t.alike([await read(), await read(), await read()], [[], ['one waiting for lock 8...'], []])
  write(' done\n')
  t.alike(await read(), ['one  done'])
})

test('the output of an older launcher has the time of the file', async (t) => {
  const { home, path } = openLog(t)
  appendFileSync(path, 'old\n')
  const [line] = (await readLogTail(home, null, 100)).lines
  t.alike(
    [line?.text, line?.release, Math.abs(line!.atMs - Date.now()) < 60_000],
    ['old', '', true]
  )
})
