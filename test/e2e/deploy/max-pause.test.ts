/** `handover.maxPause` with a real shadow run. */
import { join } from 'node:path'
import test from 'brittle'
import { noLocalApp } from '../../../lib/host/deploy/spec/runspec.ts'
import { findJail } from '../../../lib/host/sandbox/jail/jail.ts'
import { releases, type CustomRelease } from '../../support/host/test-daemon.ts'
import { makeTree } from '../../support/host/launcher-rig.ts'
import { requestApp, launchedHome, openDaemon } from '../../support/host/test-host.ts'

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
    const customReleases = new Map<string, CustomRelease>([[release, { folder, kind: 'code' }]])
    const local = { ...noLocalApp, phoneHome: 'off' } as const
    const daemon = await openDaemon(t, await launchedHome(t), { laid: customReleases, local })
    await daemon.upgrade('good')
    const { live } = await daemon.until(({ op, pointer }) => op === null && pointer !== null)
    const pid = (await daemon.deployer.view()).slots[live]?.pid
    await daemon.upgradeTo(release)
    const { op, pointer } = await daemon.until((state) => state.op?.reason === 'pause')
    t.ok((op?.pauseMs ?? 0) > 10, `${op?.pauseMs} ms in its rehearsal`)
    t.is(pointer?.release, releases.good)
    t.is(await requestApp(daemon, '/'), 'good')
    t.is((await daemon.deployer.view()).slots[live]?.pid, pid, 'never interrupted')
  }
)
