import { appendFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import type { Pointer } from '../../../lib/core/records/current-pointer.ts'
import { FailureStore } from '../../../lib/host/deploy/diagnostics/failure-store.ts'
import { realClock } from '../../../lib/host/system/clock.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { Site } from '../../support/daemon/damage/site.ts'

test(
  'a failed first install is retried when its env file changes',
  { timeout: 240_000 },
  async (t) => {
    const site = await Site.create(t)
    const node = site.node()
    await node.must('join', site.invite, '--slot', '1')
    await node.must('import', await site.release('1.0.0'))
    const command = JSON.stringify(['sh', '-c', 'test -n "$DATABASE" && exec node server.cjs'])
    const settings = `[app]\ncommand = ${command}\nenvFile = "app.env"\numask = "027"\n`
    appendFileSync(join(node.home, 'ota-node.toml'), settings)
    writeFileSync(join(node.home, 'app.env'), '')
    const hasFailed = async (): Promise<boolean> => (await node.status())?.quarantine.length === 1
    await node.start()
    await node.until('the failure', hasFailed)

    writeFileSync(join(node.home, 'app.env'), 'DATABASE=shop\n')
    await node.serves('1.0.0 has ')
    t.is(statSync(join(node.home, 'state/live/data')).mode & 0o777, 0o640, 'it has its umask')
  }
)

test('a restart with the same settings is no change', async (t) => {
  const home = await t.tmp()
  const load = async (settings: object): Promise<FailureStore> => {
    const store = new FailureStore(realClock(), realDisk(), home)
    await store.load(settings)
    return store
  }
  const first = await load({ env: 'a' })
  first.record({ release: 'r', source: 'app', message: 'exited with code 1' })
  await first.close()
  t.absent((await load({ env: 'a' })).haveSettingsChanged)
  t.ok((await load({ env: 'b' })).haveSettingsChanged)
  t.ok((await load({ env: 'b' })).isSameVersion)
  writeFileSync(join(home, 'daemon/failures.json'), '{"v":1,"failures":[],"settings":"00"}')
  t.absent((await load({ env: 'a' })).isSameVersion, 'an older daemon had other defaults')
})

test("a release's failure is shown during its next attempt, until that has a result", async (t) => {
  let installed = 'old'
  const store = new FailureStore(
    realClock(),
    realDisk(),
    await t.tmp(),
    () => ({ release: installed, prev: null }) as Pointer
  )
  const shown = () => store.shown.map(({ message }) => message)
  store.record({ release: 'r', source: 'app', message: 'first' })
  store.beginAttempt('r')
  store.beginAttempt('r')
  t.alike([shown(), store.all], [['first'], []])
  store.record({ release: 'r', source: 'hook', message: 'second' })
  t.alike(shown(), ['second'])
  store.beginAttempt('r')
  installed = 'r'
  t.alike(shown(), [])
  await store.close()
})
