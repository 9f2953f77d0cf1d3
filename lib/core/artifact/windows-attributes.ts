/** The file in which a tree unpacked on Windows keeps what the file system cannot store. */
import { fromText, toText } from '../base/bytes.ts'
import type { Disk } from '../base/ports.ts'
import * as json from '../records/json-format.ts'

/** At the top of the folder. It is not an entry of the tree, but the tree digest covers its facts. */
export const attributesFile = '.upswell-attributes.json'

export type Attributes = json.Infer<typeof format>
const format = json.struct({
  executables: json.array(json.string),
  /** Path and target of each link that was replaced by a copy. */
  copiedLinks: json.array(json.tuple<[string, string]>(json.string, json.string))
})

/** Null if the file is missing or damaged. */
export async function readAttributes(disk: Disk, folder: string): Promise<Attributes | null> {
  const bytes = await disk.read(`${folder}/${attributesFile}`)
  return bytes === null ? null : json.parseOr(format, toText(bytes), () => null)
}

export async function writeAttributes(
  disk: Disk,
  folder: string,
  attributes: Attributes
): Promise<void> {
  const bytes = fromText(json.stringify(format, attributes))
  await disk.create(`${folder}/${attributesFile}`, bytes, 0o444)
}
