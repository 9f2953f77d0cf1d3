// Two nodes miss a release: one returns during the rollout, the other after it.
import test from 'brittle'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Member } from '../../demo/fleet.ts'
import { stop } from '../../demo/processes.ts'
import {
  installFirst,
  isSettled,
  writeAppRelease,
  createTestFleet,
  phaseOf,
  plan,
  runs,
  seed,
  until
} from '../../support/fleet/test-fleet.ts'

test(
  'a node that was offline for the whole rollout upgrades when it returns',
  { timeout: 240_000 },
  async (t) => {
    const testbed = await createTestFleet(t, 4)
    const { ceremony, fleet } = testbed
    const [first, second] = [
      await writeAppRelease(testbed, '1.0.0'),
      await writeAppRelease(testbed, '2.0.0')
    ]
    const [offline, late, ...rest] = fleet.members
    // This node installs and goes offline before the others join.
    await installFirst(testbed, first, [offline!])
    await fleet.stopOne(offline!)
    const seeder = seed(testbed)
    const others = [late!, ...rest]
    for (const member of others) fleet.start(member)
    await until(fleet, 'first install', () => others.every(isSettled(first)))
    await stop(seeder, 8_000)
    await fleet.stopOne(late!)

    const release = await ceremony.release(second, { plan, seeds: 2 })
    await until(fleet, 'the upgrade of the online nodes', () => rest.every(runs(second)))
    t.ok(
      rest.every((member) => phaseOf(member, release) === 'filling'),
      'it waits for the third'
    )
    fleet.start(late!)
    await until(fleet, 'third node', () => runs(second)(late!))
    await until(fleet, 'end of the rollout', () =>
      others.every((member) => phaseOf(member, release) === 'completed')
    )
    await until(fleet, 'verdicts', async () => {
      const verdicts = await Promise.all(others.map(hasCompletedVerdict))
      return verdicts.every(Boolean)
    })
    fleet.start(offline!)
    await until(fleet, 'the node that was away', () => runs(second)(offline!))
    await until(fleet, 'its verdict', () => phaseOf(offline!, release) === 'completed')
    t.is(offline!.status?.attempts.find((attempt) => attempt.release === release)?.count, 1)
    t.ok(fleet.members.every(runs(second)))
  }
)

/** Whether the node has journaled its "completed" verdict, which it does before publishing it. */
async function hasCompletedVerdict({ home }: Member): Promise<boolean> {
  const journal = await readFile(join(home, 'journal'), 'utf8')
  return journal.includes(String.raw`\"saidWord\":\"completed\"`)
}
