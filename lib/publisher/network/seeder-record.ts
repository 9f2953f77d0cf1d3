/** Tells the other commands of a home where its running seeder listens. */
import * as json from '../../core/records/json-format.ts'
import { fromText, toText } from '../../core/base/bytes.ts'
import type { PublisherContext } from '../context.ts'
import { tryHomeLock } from '../home/home-locks.ts'
import { DelegatingError } from '../../core/base/errors.ts'

const format = json.struct({
  /** `HOST:PORT#KEY`, reachable from this machine. */
  address: json.string,
  /** The settings it was started with. */
  peers: json.array(json.string),
  bootstrap: json.string,
  host: json.nullable(json.string),
  port: json.nullable(json.count),
  tcp: json.optional(json.count)
})

export type SeederRecord = json.Infer<typeof format>

/** The caller must hold the `seeder` lock. */
export async function writeSeederRecord(
  { disk, paths }: PublisherContext,
  record: SeederRecord
): Promise<void> {
  await disk.writeDurable(
    `${paths.home}/locks/seeder.json`,
    fromText(json.stringify(format, record))
  )
}

/** Returns null unless a seeder is running. */
export async function readSeederRecord(publisher: PublisherContext): Promise<SeederRecord | null> {
  const path = `${publisher.paths.home}/locks/seeder.json`
  const bytes = await publisher.disk.read(path)
  if (bytes === null) return null
  using lock = await tryHomeLock(publisher, 'seeder')
  if (lock === null) return json.parseOr(format, toText(bytes), () => null)
  await publisher.disk.remove(path)
  return null
}

/** Throws `LOCKED` if a seeder is running. For commands that would keep the store indefinitely. */
export async function refuseRunningSeeder(publisher: PublisherContext): Promise<void> {
  const record = await readSeederRecord(publisher)
  if (record === null) return
  throw new DelegatingError('LOCKED', `this home is already seeding at ${record.address}`, {
    hint: 'this is "ota-publish release" or "ota-publish seed": stop it first',
    forOthers: ['release', 'seed']
  })
}
