// Real nodes choose the cheapest download: a patch if they run the previous version, otherwise the
// full tree.
import test from 'brittle'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { prose } from '../../support/artifact/trees.ts'
import type { Member } from '../../demo/fleet.ts'
import type { Shipped } from '../../demo/releases.ts'
import {
  loggedEvents,
  installFirst,
  isSettled,
  writeAppRelease,
  createTestFleet,
  plan,
  seed,
  until,
  type TestFleet
} from '../../support/fleet/test-fleet.ts'

const programBytes = 2_000_000

/** Writes the app plus a 2 MB file in which each version changes different bytes. */
async function writeLargeApp(testbed: TestFleet, version: number): Promise<Shipped> {
  const shipped = await writeAppRelease(testbed, `${version}.0.0`)
  const text = prose(programBytes, 17)
  for (let at = version * 37; at < programBytes; at += 50_001) text[at] = 64 + version
  await writeFile(join(shipped.folder, 'program.txt'), text)
  return shipped
}

interface Fetched {
  readonly route: unknown
  readonly bytes: number
}

/** The downloads recorded in a node's log. */
async function fetches(member: Member): Promise<readonly Fetched[]> {
  const logged = (await loggedEvents(member, 'fetched')).filter(({ route }) => route !== undefined)
  return logged.map(({ route, bytes }) => ({ route, bytes: Number(bytes) }))
}

test('updates use the patch, installs the full tree', { timeout: 240_000 }, async (t) => {
  const testbed = await createTestFleet(t, 2)
  const { ceremony, fleet } = testbed
  const [running, fresh] = fleet.members
  if (running === undefined || fresh === undefined) throw new Error('expected two nodes')
  await installFirst(testbed, await writeLargeApp(testbed, 1), [running])
  const [full] = await fetches(running)
  t.is(full?.route, 'chunks')
  t.ok((full?.bytes ?? 0) > 500_000, `the first install took ${full?.bytes} bytes`)

  const second = await writeLargeApp(testbed, 2)
  await ceremony.release(second, { plan, seeds: 0 })
  seed(testbed)
  await until(fleet, 'the update', () => isSettled(second)(running))
  const update = (await fetches(running)).at(-1)
  t.is(update?.route, 'patch')
  t.ok((update?.bytes ?? Infinity) < (full?.bytes ?? 0) / 10, `the update ${update?.bytes}`)

  fleet.start(fresh)
  await until(fleet, 'the first install of a new node', () => isSettled(second)(fresh))
  const [install] = await fetches(fresh)
  t.is(install?.route, 'chunks', 'it had no base for a patch')
  t.ok((install?.bytes ?? 0) > 500_000, `it took ${install?.bytes} bytes`)
})
