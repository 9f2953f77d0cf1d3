/** Helpers for testing faulty migrations. */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'brittle'
import type { Event } from '../../../lib/core/cutover/events.ts'
import type { Pair } from '../../../lib/core/records/current-pointer.ts'
import { StateFixture, release2 } from './state-fixture.ts'

const users = { ada: 'Ada', bob: 'Bob', eve: 'Eve' }

export interface PreparedMigration {
  readonly fixture: StateFixture
  readonly from: Pair
  /** Digest of the old generation. */
  readonly before: string
}

/** Installs a first version with users and prepares `app` as the second. */
export async function prepareMigration(
  t: TestContext,
  app: string,
  options: Parameters<StateFixture['place']>[2] = {}
): Promise<PreparedMigration> {
  const fixture = await StateFixture.open(t)
  const from = await fixture.installFirst(users)
  await fixture.place(release2, app, options)
  const prepared = await fixture.prepare(2, release2, from)
  t.is(prepared.tag, 'prepared')
  return { fixture, from, before: await fixture.digest(fixture.home.gens.path(from.gen)) }
}

/** Runs the migration and asserts that the old state is intact and no debris remains. */
export async function runMigration(
  t: TestContext,
  { fixture, from, before }: PreparedMigration
): Promise<Event> {
  const event = await fixture.state.perform({ tag: 'migrate', op: 2, release: release2, from })
  t.is(
    await fixture.digest(fixture.home.gens.path(from.gen)),
    before,
    'the old state is byte-equal'
  )
  if (event.tag !== 'sealed') {
    const left = readdirSync(join(fixture.home.path, 'state')).toSorted()
    t.alike(left, [from.gen, `${from.gen}.meta`, 'last', 'live'])
  }
  t.alike(readdirSync(join(fixture.home.path, 'tmp')), ['app'])
  return event
}

export const failed = (reason: string): unknown => ({ tag: 'failed', op: 2, reason })
