// The publisher is lost after two nodes have a release. A second machine with the same keys then
// forks its feed.
import test from 'brittle'
import { cp, mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { publish } from '../../demo/processes.ts'
import type { Shipped } from '../../demo/releases.ts'
import {
  loggedEvents,
  installFirst,
  writeAppRelease,
  createTestFleet,
  phaseOf,
  plan,
  runs,
  seed,
  until,
  type TestFleet
} from '../../support/fleet/test-fleet.ts'

test(
  'a rollout completes although the publisher is lost and its feed is forked',
  { timeout: 240_000 },
  async (t) => {
    const testbed = await createTestFleet(t, 4)
    const { ceremony, fleet } = testbed
    const [first, second] = [
      await writeAppRelease(testbed, '1.0.0'),
      await writeAppRelease(testbed, '2.0.0')
    ]
    await installFirst(testbed, first)
    const clone = await forkPublisher(testbed, first)

    const release = await ceremony.release(second, { plan, seeds: 2 })
    const serving = seed(testbed)
    await until(fleet, 'the release to be known', () =>
      fleet.members.some((member) => phaseOf(member, release) !== '')
    )
    await kill(serving)
    await rm(ceremony.publisher.home, { recursive: true })
    t.absent(fleet.members.every(runs(second)), 'the rollout is under way')

    seed(testbed, clone)
    await until(fleet, 'rollout', () =>
      fleet.members.every(
        (member) => runs(second)(member) && phaseOf(member, release) === 'completed'
      )
    )
    t.pass('every node upgraded and saw the rollout end')
    const forked = async (): Promise<number> => {
      const found = await Promise.all(
        fleet.members.map(async (member) => await loggedEvents(member, 'alarm'))
      )
      return found.filter((alarms) => alarms.some(({ code }) => code === 'FEED_FORK')).length
    }
    await until(fleet, 'alarm', async () => (await forked()) > 0)
    t.comment(`${await forked()} of ${fleet.members.length} nodes saw the fork`)
    const alarmed = fleet.members.filter(({ status }) => status?.alarms.includes('FEED_FORK'))
    t.ok(alarmed.length > 0, 'status shows the alarm')
    t.ok(fleet.members.every(runs(second)), 'the alarm causes no outage')
  }
)

/** Copies the publisher with an empty store and commits offline, which forks the feed. */
async function forkPublisher({ root, ceremony }: TestFleet, shipped: Shipped): Promise<string> {
  const home = join(root, 'twin')
  await cp(ceremony.publisher.home, home, { recursive: true })
  const store = join(home, 'state', 'upswell', 'publish', 'store')
  await rm(store, { recursive: true })
  // A publisher that notices the loss leaves its feed alone.
  await mkdir(join(store, 'cores'), { recursive: true })
  const clone = { ...ceremony.publisher, home }
  const request = join(root, 'other.req')
  const channel = ['--channel', 'other', '--kind', 'code', '--plan', 'small']
  const pack = join(root, 'other.pack')
  await publish(clone, ['pack', shipped.folder, '-o', pack])
  await publish(clone, ['propose', pack, ...channel, '-o', request])
  const answers: string[] = []
  for (const [index, signer] of [clone, ceremony.person(1)].entries()) {
    const answer = `${request}.${index}.sig`
    await publish(signer, ['sign', request, '--passphrase-fd', '3', '-o', answer])
    answers.push(answer)
  }
  await publish(clone, ['commit', request, ...answers, '--alone'])
  return home
}

async function kill(child: ChildProcess): Promise<void> {
  const exited = once(child, 'exit')
  child.kill('SIGKILL')
  await exited
}
