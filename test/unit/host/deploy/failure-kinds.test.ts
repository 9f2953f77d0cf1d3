import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'brittle'
import { migrateFailures } from '../../../../lib/core/migrations/stored-json.ts'
import { FailureStore } from '../../../../lib/host/deploy/diagnostics/failure-store.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'

test('a stored failure has its kind, whichever version wrote it', async (t) => {
  const home = await t.tmp()
  const failures = [
    { message: 'other words', kind: 'old-launcher' },
    { message: 'not healthy within 60000 ms of its start' },
    { message: 'a failure of a later version', kind: 'later' },
    { message: 'unhealthy for 30000 ms' }
  ].map((fields, atMs) => ({ release: String(atMs), atMs, source: 'app', ...fields }))
  await mkdir(join(home, 'daemon'))
  const text = migrateFailures(JSON.stringify({ v: 1, failures }))
  await writeFile(join(home, 'daemon', 'failures.json'), text)
  const store = new FailureStore(realClock(), realDisk(), home)
  await store.load()
  t.alike(
    store.all.map(({ kind }) => kind),
    ['old-launcher', 'start-timeout', undefined, undefined]
  )
})
