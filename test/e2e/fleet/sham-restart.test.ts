// A control node restarts its current version under load when the plan asks for a sham restart.
import test from 'brittle'
import { Load } from '../../demo/load.ts'
import {
  installFirst,
  writeAppRelease,
  createTestFleet,
  runs,
  seed,
  until
} from '../../support/fleet/test-fleet.ts'

/** The first stage is tiny, so the node lands in the control group. */
const plan = {
  policy: 1,
  plan: 'custom',
  stages: [
    { share: '0.0001%', bake: '1h' },
    { share: 100, bake: '1h' }
  ],
  jitter: 0,
  prefetch: '1s',
  shadow: { policy: 'off' },
  gate: { control: 'sham-restart', settle: '1s', checkpoints: ['1s', '2s', '4s', '2h', '4h'] }
}

test(
  'a control node restarts its current version without losing requests',
  { timeout: 300_000 },
  async (t) => {
    const testbed = await createTestFleet(t, 1)
    const { ceremony, fleet } = testbed
    const old = await writeAppRelease(testbed, '1.0.0')
    await installFirst(testbed, old)
    const [member] = fleet.members
    const oldPid = member?.status?.app?.pid
    const load = new Load([member?.port ?? 0], 100)
    load.start()
    await ceremony.release(await writeAppRelease(testbed, '2.0.0'), { plan, seeds: 0 })
    seed(testbed)
    const hasRestarted = (): boolean =>
      member?.status?.restarted?.state === 'running' && member.status.state === 'waiting'
    await until(fleet, 'the restart of a control', hasRestarted, 120_000)
    await load.stop()
    t.ok(fleet.members.every(runs(old)), 'the version is unchanged')
    t.unlike(member?.status?.app?.pid, oldPid, 'a new process is running')
    t.alike(member?.status?.quarantine, [])
    t.comment(`${load.answered} requests`)
    t.is(load.lost, 0)
  }
)
