// The publisher disappears once two nodes have a release. Later a single node seeds it.
import test from 'brittle'
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { prose } from '../../support/core/artifact/trees.ts'
import type { Member } from '../../demo/fleet.ts'
import type { Shipped } from '../../demo/releases.ts'
import {
  loggedEvents,
  installFirst,
  isSettled,
  writeAppRelease,
  createTestFleet,
  phaseOf,
  plan,
  until,
  type TestFleet
} from '../../support/fleet/test-fleet.ts'

const programBytes = 400_000

/** Writes the app plus a large file in which each version changes different bytes. */
async function writeLargeApp(testbed: TestFleet, version: number): Promise<Shipped> {
  const shipped = await writeAppRelease(testbed, `${version}.0.0`)
  const text = prose(programBytes, 17)
  for (let at = version * 37; at < programBytes; at += 50_001) text[at] = 64 + version
  await writeFile(join(shipped.folder, 'program.txt'), text)
  return shipped
}

/** The downloads in a node's log, oldest first. */
async function downloads(member: Member) {
  const logged = (await loggedEvents(member, 'fetched')).filter(({ route }) => route !== undefined)
  return logged.map(({ route, bytes }) => ({ route, bytes: Number(bytes) }))
}

/** Results of the node's core rebuilds, oldest first. */
async function rebuildResults(member: Member): Promise<readonly unknown[]> {
  return (await loggedEvents(member, 'seeding')).map(({ result }) => result)
}

test(
  'S108 S109 a rollout survives losing the publisher, and patched nodes seed the full tree',
  { timeout: 300_000 },
  async (t) => {
    const testbed = await createTestFleet(t, 4)
    const { ceremony, fleet } = testbed
    const [first, second] = [await writeLargeApp(testbed, 1), await writeLargeApp(testbed, 2)]
    const running = fleet.members.slice(0, 3)
    const fresh = fleet.members[3]!
    await installFirst(testbed, first, running)

    const release = await ceremony.release(second, { plan, seeds: 2 })
    await rm(ceremony.publisher.home, { recursive: true })
    const isDone = (): boolean =>
      running.every((node) => isSettled(second)(node) && phaseOf(node, release) === 'completed')
    await until(fleet, 'the rollout without its publisher', isDone, 120_000)
    for (const member of running) {
      const [install, ...later] = await downloads(member)
      const update = later.at(-1)
      t.alike([install?.route, update?.route], ['chunks', 'patch'], `node ${member.index}`)
      t.ok(install!.bytes > programBytes / 4, `the first install took ${install?.bytes} bytes`)
      t.ok(update!.bytes < install!.bytes / 10, `the update took ${update?.bytes} bytes`)
    }
    await until(fleet, 'rebuilt cores', async () => {
      const all = await Promise.all(running.map(rebuildResults))
      return all.every((results) => results.length >= 2)
    })
    for (const member of running) {
      const result = (await rebuildResults(member)).at(-1)
      t.ok(result === 'rebuilt' || result === 'whole', `node ${member.index}: ${String(result)}`)
    }

    const [last, ...others] = running.toReversed()
    for (const member of others) await fleet.stopOne(member)
    fleet.start(fresh)
    await until(fleet, 'the install on a new node', () => isSettled(second)(fresh), 120_000)
    // Only one node remains as a source. The new node may install both releases if it learns of the
    // first one's completion first.
    const [install] = await downloads(fresh)
    t.is(install?.route, 'chunks', 'it downloaded chunks from a core rebuilt after patching')
    t.ok(isSettled(second)(last!))
  }
)
