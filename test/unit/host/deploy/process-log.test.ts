// One process cannot push the others out of the log.
import { appendFileSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import type { LogCursor } from '../../../../lib/host/deploy/diagnostics/log-tail.ts'
import { readProcessTail } from '../../../../lib/host/deploy/diagnostics/process-log.ts'
import { TimedOutputLog } from '../../../../lib/host/launcher/logs.ts'

const mask = { reach: 0, withheld: { ends: [], note: 'withheld' }, find: () => [] }
const megabyte = Buffer.from(`${'noisy.1 | '.padEnd(999, 'x')}\n`.repeat(1_000))

async function openLog(t: TestContext) {
  const home = await t.tmp()
  const log = new TimedOutputLog(join(home, 'log'))
  t.teardown(() => log.close())
  const cursors = new Map<string, LogCursor>()
  const read = async (wanted: string): Promise<readonly string[]> => {
    const source = { home, mask, isWanted: (name: string) => name === wanted }
    const { lines, cursor } = await readProcessTail(source, cursors.get(wanted) ?? null, 2_500)
    cursors.set(wanted, cursor)
    return lines.map(({ release, text }) => `${release} ${text}`)
  }
  return { folder: join(home, 'log'), log, read }
}

test('quiet processes keep their lines after the shared log has lost them', async (t) => {
  const { log, read } = await openLog(t)
  log.expectProcesses()
  log.write(Buffer.from('listening\n'), 'one')
  log.writeLines(Buffer.from('job.1 | first\n'), 'one')
  for (let i = 0; i < 20; i++) log.writeLines(megabyte, 'two')
  t.alike([await read('web'), await read('job')], [['one listening'], ['one job.1 | first']])
  t.alike([(await read('noisy')).length, await read('late')], [2, []])
  for (const name of ['job', 'late']) log.writeLines(Buffer.from(`${name}.1 | next\n`), 'two')
  log.writeLines(megabyte, 'two')
  t.alike([await read('job'), await read('late')], [['two job.1 | next'], ['two late.1 | next']])
})

test('under an older launcher, the shared log is filtered before it is cut', async (t) => {
  const { folder, log, read } = await openLog(t)
  log.writeLines(Buffer.from('job.1 | before the downgrade\n'), '')
  appendFileSync(join(folder, 'app.log'), `job.1 | after\n${megabyte.toString()}`)
  t.is((await read('job')).at(-1), ' job.1 | after')
  t.is((await read('noisy')).length, 2)
})

test('a single process has no second log, and renamed processes do not fill the disk', async (t) => {
  const { folder, log } = await openLog(t)
  log.write(Buffer.from('alone\n'), 'one')
  t.absent(readdirSync(folder).includes('processes'))
  for (let i = 0; i < 40; i++) log.writeLines(Buffer.from(`job${i}.1 | a\n`), 'one')
  t.is(readdirSync(join(folder, 'processes')).length, 34)
})
