// Pid files must never identify an unrelated process as an orphan.
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'brittle'
import { runningPid, writePidFile } from '../../../../lib/host/launcher/process/pid-files.ts'

test('a reused pid is not mistaken for the recorded process', async (t) => {
  const folder = await t.tmp()
  writePidFile(folder, 'a', process.pid)
  t.is(runningPid(folder, 'a'), process.pid)
  const recorded = JSON.parse(await readFile(join(folder, 'a'), 'utf8')) as Record<string, unknown>
  const cases = [
    [{ ...recorded, start: '1' }, null, 'it started at another time'],
    [{ ...recorded, boot: 'another' }, null, 'same start time, different boot'],
    [{ pid: recorded['pid'], start: recorded['start'] }, process.pid, 'older file format'],
    [{ ...recorded, pid: 1 }, null, 'never pid 1'],
    ['', null, 'truncated file']
  ] as const
  for (const [record, pid, label] of cases) {
    await writeFile(join(folder, 'b'), record === '' ? '' : JSON.stringify(record))
    t.is(runningPid(folder, 'b'), pid, label)
  }
})
