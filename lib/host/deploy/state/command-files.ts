/** The file `daemon/command-files.json`: the files that `ota-node exec` has left, which are not the app's. */
import { join } from 'node:path'
import { fromText, toText } from '../../../core/base/bytes.ts'
import { orNull } from '../../../core/base/errors.ts'
import * as json from '../../../core/records/json-format.ts'
import type { Installation, Site } from '../spec/installation.ts'
import { DataPlaces, type DataFile } from './data-places.ts'

/** By path, the time of the last change. A file that changes again counts like any other. */
const fileFormat = json.record(json.number)

export async function readCommandFiles(site: Site): Promise<(file: DataFile) => boolean> {
  const bytes = await orNull(() => site.disk.read(pathOf(site)))
  const times = json.parseOr(fileFormat, bytes === null ? '' : toText(bytes), () => null)
  return ({ path, stats }) => times?.[path] === stats.mtimeMs
}

/** Runs a command, and records the files that were not there before it. */
export async function recordingFiles<T>(app: Installation, run: () => Promise<T>): Promise<T> {
  if (app.spec.watchesWrites !== true) return await run()
  const list = async (): Promise<readonly DataFile[]> => {
    const files: DataFile[] = []
    for await (const file of new DataPlaces(app).files()) files.push(file)
    return files
  }
  const [isLeft, before] = [await readCommandFiles(app), await list()]
  const result = await run()
  if (before.some(({ isLast }) => isLast)) return result
  const others = new Set(before.filter((file) => !isLeft(file)).map(({ path }) => path))
  const left = (await list()).filter(({ path }) => !others.has(path))
  const times = Object.fromEntries(left.map(({ path, stats }) => [path, stats.mtimeMs]))
  const text = json.stringify(fileFormat, times)
  if (left.length > 0) await orNull(() => app.disk.writeDurable(pathOf(app), fromText(text)))
  return result
}

function pathOf({ home }: Site): string {
  return join(home.path, 'daemon', 'command-files.json')
}
