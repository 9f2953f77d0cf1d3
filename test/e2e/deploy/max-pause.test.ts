/** `handover.maxPause` with a real shadow run. */
import { join } from 'node:path'
import test from 'brittle'
import { noLocalApp } from '../../../lib/deploy/app/runspec.ts'
import { findJail } from '../../../lib/host/sandbox/jail/jail.ts'
import { TestDaemon, releases, type CustomRelease } from '../../support/host/test-daemon.ts'
import { makeTree } from '../../support/host/launcher-rig.ts'
import { requestApp, home } from '../../support/host/live-app.ts'

const skip = (await findJail()).tag === 'none'

test(
  'a release that would exceed maxPause waits while the old version serves',
  { skip },
  async (t) => {
    const folder = join(await t.tmp(), 'hasty')
    // No program starts in a hundredth of a second.
    const handover = { class: 'exclusive', maxPause: 0.01 }
    await makeTree(folder, 'good', { handover, shadow: { policy: 'require' } })
    const release = 'z'.repeat(52)
    const laid = new Map<string, CustomRelease>([[release, { folder, kind: 'code' }]])
    const local = { ...noLocalApp, phoneHome: 'off' } as const
    const conductor = await TestDaemon.open(await home(t), { laid, local })
    t.teardown(async () => await conductor.close(), { order: 1 })
    await conductor.upgrade('good')
    const { live } = await conductor.until(({ op, pointer }) => op === null && pointer !== null)
    const pid = (await conductor.deployer.view()).slots[live]?.pid
    await conductor.upgradeTo(release)
    const { op, pointer } = await conductor.until((state) => state.op?.reason === 'pause')
    t.ok((op?.pauseMs ?? 0) > 10, `${op?.pauseMs} ms in its rehearsal`)
    t.is(pointer?.release, releases.good)
    t.is(await requestApp(conductor, '/'), 'good')
    t.is((await conductor.deployer.view()).slots[live]?.pid, pid, 'never interrupted')
  }
)
