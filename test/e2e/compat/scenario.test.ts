import test, { type TestContext } from 'brittle'
import { type Build, current, lastRelease, released } from './builds.ts'
import { assertContract } from '../../support/compat/contract.ts'
import { readHomes } from './homes.ts'
import { runScenario } from './scenario.ts'
import { at, Workspace } from './workspace.ts'

test(
  'output and files keep their format, and the last release opens them',
  { timeout: 540_000 },
  async (t) => {
    const w = new Workspace()
    t.teardown(() => w.close())
    await runScenario(w, current)
    assertContract(t, `${lastRelease.fixtures}scenario.json`, w.seen.contract())

    await w.stop('node')
    const old = await released(lastRelease)
    await assertOpens(t, w, old)
    await w.release(old, 5)
    await w.node(old, 'import @r5.bundle')
    await w.node(old, 'rollback')
    await w.settled('node', { 'running.label': '1.0.0' })
    t.is(await w.app('node', '/2'), 'second', 'the old daemon rolls back with the data')
  }
)

async function assertOpens(t: TestContext, w: Workspace, old: Build): Promise<void> {
  const stored = await readHomes(w, old)
  t.ok(
    ['[]=first', '[]=second'].every((entry) => stored['app state']?.includes(entry)),
    'app state'
  )
  t.ok(
    stored['labels']?.some((entry) => entry.endsWith('rack=seven')),
    'labels'
  )
  const status = at(await w.node(current, 'status', [17]), '0.data')
  const running = String(at(status, 'running.release'))
  t.ok(stored['note words']?.includes(`pinned=${running}`), 'pin')
  t.ok(stored['library']?.includes(`runs=${running}`), 'release that the library runs')
  t.is(at(status, 'quarantine.0.why'), 'own', 'quarantine')
}
