/** Remembers the paths that releases have listed under `persist`, for a rollback to older files. */
import { dirname, join } from 'node:path'
import { fromText, toText } from '../../../core/base/bytes.ts'
import { orNull } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import * as json from '../../../core/records/json-format.ts'
import { compareOrder } from '../../../core/trust/state/release-order.ts'

const treeOrigin = json.struct({ channel: json.string, epoch: json.count, seq: json.count })
/** By path, the newest tree that has listed it. */
const historyFormat = json.record(treeOrigin)

/** The release in which a tree was first published. A rollback has the origin of its target. */
export type TreeOrigin = json.Infer<typeof treeOrigin>

export interface Declaration {
  readonly origin: TreeOrigin
  readonly paths: readonly string[]
}

/** Records the declarations, and returns the paths that a tree newer than `current` has listed. */
export async function pathsPersistedSince(
  disk: Disk,
  home: string,
  current: TreeOrigin,
  declarations: readonly Declaration[]
): Promise<readonly string[]> {
  const file = join(home, 'daemon', 'persistent-paths.json')
  const bytes = await disk.read(file)
  const stored = bytes === null ? '{}' : toText(bytes)
  const history = new Map(Object.entries(json.parseOr(historyFormat, stored, () => null) ?? {}))
  for (const { origin, paths } of declarations) {
    for (const path of paths) if (!isNewer(history.get(path), origin)) history.set(path, origin)
  }
  const text = json.stringify(historyFormat, Object.fromEntries(history))
  if (text !== stored) {
    // A full disk must not keep the app from starting. The next start records them again.
    await orNull(async () => {
      await disk.makeFolder(dirname(file), 0o700)
      await disk.writeDurable(file, fromText(text))
    })
  }
  return [...history.keys()].filter((path) => isNewer(history.get(path), current)).toSorted()
}

function isNewer(origin: TreeOrigin | undefined, other: TreeOrigin): boolean {
  return origin?.channel === other.channel && compareOrder(origin, other) > 0
}
