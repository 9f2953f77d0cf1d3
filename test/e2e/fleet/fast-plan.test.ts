import test from 'brittle'
import {
  createTestFleet,
  isSettled,
  runs,
  seed,
  until,
  writeAppRelease
} from '../../support/fleet/test-fleet.ts'

test('plan fast waits for no default trial', { timeout: 400_000 }, async (t) => {
  const testbed = await createTestFleet(t, 1)
  const { ceremony, fleet } = testbed
  const handover = { class: 'overlap', proxy: 'bytes' }
  const first = await writeAppRelease(testbed, '1.0.0', { handover })
  await ceremony.release(first, { plan: {}, seeds: 0, patches: false })
  seed(testbed)
  for (const member of fleet.members) fleet.start(member)
  await until(fleet, 'the first install', () => fleet.members.every(runs(first)), 120_000)
  t.is(fleet.members[0]?.status?.state, 'trial', 'this trial would last 11 minutes')

  const second = await writeAppRelease(testbed, '2.0.0', { handover })
  await ceremony.release(second, { plan: { plan: 'fast' }, seeds: 1, patches: false })
  await until(fleet, 'the second trial', () => fleet.members.every(isSettled(second)), 180_000)
  t.is(fleet.members[0]?.status?.running?.label, '2.0.0')
})
