/** Tests `ota-node logs`. */
import { EventEmitter, once } from 'node:events'
import { readFileSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { runProgram } from '../../../../lib/cli/shared/program.ts'
import { nodeProgram } from '../../../../lib/cli/node/program.ts'
import { OutputLog, TimedOutputLog } from '../../../../lib/host/launcher/logs.ts'

function logs(home: string, ...flags: string[]) {
  const stop = new AbortController()
  const events = new EventEmitter()
  let text = ''
  const write = (chunk: string): void => {
    text += chunk
    events.emit('write')
  }
  const ended = runProgram(nodeProgram(), {
    argv: ['logs', '--home', home, ...flags],
    env: {},
    stdin: process.stdin,
    stdout: { write },
    stderr: { write: () => undefined },
    signal: stop.signal
  }).then((exit) => ({ exit, text }))
  const until = async (part: string): Promise<void> => {
    while (!text.includes(part)) await once(events, 'write')
  }
  return { ended, until, stop: () => stop.abort('SIGINT') }
}

async function rotatingLog(t: TestContext) {
  const home = await t.tmp()
  const log = new OutputLog(join(home, 'log'), 'app', { fileBytesMax: 6, filesKept: 3 })
  t.teardown(() => log.close())
  return { home, write: (...parts: string[]) => parts.forEach((part) => log.write(fromText(part))) }
}

test('logs prints the last lines of all rotated files', async (t) => {
  const { home, write } = await rotatingLog(t)
  t.alike(await logs(home).ended, { exit: 0, text: '' })
  write('one\n', 'two\nth', 'ree')
  t.is((await logs(home).ended).text, 'one\ntwo\nthree\n')
  t.is((await logs(home, '-n', '2').ended).text, 'two\nthree\n')
  t.is((await logs(home, '-n', '0').ended).text, '')
  t.ok((await logs(home, '--json').ended).text.startsWith('{"tag":"log","data":{"line":"one"}}'))
  t.is((await logs(home, '-n', 'many').ended).exit, 2)
  t.is((await logs(join(home, 'missing')).ended).exit, 4)
})

test('the log continues at its path after it is renamed, truncated or deleted', async (t) => {
  const changes: Record<string, (path: string) => void> = {
    renamed: (path) => renameSync(path, `${path}-old`),
    'renamed and recreated': (path) => {
      renameSync(path, `${path}-old`)
      writeFileSync(path, '')
    },
    truncated: (path) => truncateSync(path),
    deleted: (path) => rmSync(path),
    'deleted with its folder': (path) => rmSync(join(path, '..'), { recursive: true })
  }
  for (const [name, change] of Object.entries(changes)) {
    const { home, write } = await rotatingLog(t)
    const path = join(home, 'log', 'app.log')
    write('1\n')
    change(path)
    write('2\n', '3\n', '4\n')
    t.is(readFileSync(path, 'utf8'), '2\n3\n4\n', name)
  }
})

test('logs -f follows rotation and truncation', async (t) => {
  const { home, write } = await rotatingLog(t)
  write('one\nt')
  const { until, stop, ended } = logs(home, '-f')
  await until('one')
  write('w', 'o\n', 'three\n')
  await until('three')
  writeFileSync(join(home, 'log', 'app.log'), 'end\n')
  await until('end')
  stop()
  t.alike(await ended, { exit: 130, text: 'one\ntwo\nthree\nend\n' })
})

test('--process prints lines that have left the shared log, and those from an older launcher', async (t) => {
  const { home } = await rotatingLog(t)
  const log = new TimedOutputLog(join(home, 'log'))
  t.teardown(() => log.close())
  writeFileSync(join(home, 'log', 'app.log'), 'job.1 | old\n')
  log.writeLines(fromText('job.1 | new\n'), 'r')
  t.is((await logs(home, '--process', 'job').ended).text, 'job.1 | old\njob.1 | new\n')
  writeFileSync(join(home, 'log', 'app.log'), 'GET /\n')
  t.is((await logs(home, '--process', 'job').ended).text, 'job.1 | new\n')
})
