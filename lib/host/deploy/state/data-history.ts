/** The file `daemon/data-history.json`: what `history` says about the protection of the app's data. */
import { dirname, join } from 'node:path'
import { fromText, toText } from '../../../core/base/bytes.ts'
import { orNull } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import * as json from '../../../core/records/json-format.ts'
import type { HomeContext } from '../spec/installation.ts'

const keptMax = 128

const entryFormat = json.struct({
  atMs: json.count,
  release: json.string,
  what: json.oneOf('exclusive', 'data-copied', 'data-not-copied', 'data-copy-removed'),
  text: json.string,
  /** Why no copy was made, as in `NodeFaults.missingCopy`. */
  cause: json.optional(json.string)
})
const fileFormat = json.array(entryFormat)

type DataEntry = json.Infer<typeof entryFormat>

/** Oldest first. A missing or damaged file counts as empty. */
export async function readDataHistory(disk: Disk, home: string): Promise<readonly DataEntry[]> {
  const text = await orNull(async () => toText((await disk.read(pathOf(home))) ?? fromText('[]')))
  return json.parseOr(fileFormat, text ?? '[]', () => [])
}

/** Best effort: a disk error must not hold up a handover. */
export async function addToDataHistory(
  { clock, disk, home, log }: HomeContext,
  entry: Omit<DataEntry, 'atMs'>
): Promise<void> {
  const { what, release, text } = entry
  const atMs = Math.max(0, Math.floor(clock.wallMs()))
  log(what, { release, text })
  const entries = [...(await readDataHistory(disk, home.path)), { atMs, ...entry }].slice(-keptMax)
  await orNull(async () => {
    await disk.makeFolder(dirname(pathOf(home.path)), 0o700)
    await disk.writeDurable(pathOf(home.path), fromText(json.stringify(fileFormat, entries)))
  })
}

function pathOf(home: string): string {
  return join(home, 'daemon', 'data-history.json')
}
