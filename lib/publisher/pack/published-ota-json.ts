/** Reads the `ota.json` of a release that another version of Upswell may have packed. */
import { fromText, type Bytes } from '../../core/base/bytes.ts'
import { attempt, isOtaError, OtaError } from '../../core/base/errors.ts'
import { decodeOtaJson } from '../../core/records/ota-json/decode.ts'
import { FileError, parseJson, type Json } from '../../core/records/ota-json/strict-json.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'

/** Without one of these, the checks that protect an app and its data would pass wrongly. */
const essential = /^(?:ota|name|start|image|state|state\.(?:class|schema|from|downTo))$/

interface PublishedOtaJson {
  readonly otaJson: OtaJson
  /** The paths of the keys that were left out. */
  readonly ignored: readonly string[]
}

/** Leaves out the keys and values that this version does not understand. Throws `BAD_TREE`. */
export function decodePublishedOtaJson(bytes: Bytes): PublishedOtaJson {
  const ignored: string[] = []
  for (let rest = bytes; ;) {
    const result = attempt(() => decodeOtaJson(rest), 'BAD_TREE')
    if (!isOtaError(result)) return { otaJson: result, ignored }
    const key = result instanceof FileError ? result.unknownKey : undefined
    const location = String(result.facts['path'] ?? '')
    const file = parseJson(rest)
    const path = removeKey(file, '', key === undefined ? location : joinPath(location, key))
    if (path === null || essential.test(path)) {
      const hint = 'a newer version of Upswell may have made that release: upgrade this one'
      throw new OtaError('BAD_TREE', result.message, { hint, facts: result.facts })
    }
    ignored.push(path)
    rest = fromText(JSON.stringify(file, mapAsObject))
  }
}

/** Removes the innermost key on the way to `target`, and returns its path. `value` is at `path`. */
function removeKey(value: Json, path: string, target: string): string | null {
  const children = childrenOf(value, path)
  // A name may contain a dot, so the longest match is the right one.
  const [child] = children
    .filter(
      (one) => target === one.path || ['.', '['].some((next) => target.startsWith(one.path + next))
    )
    .toSorted((a, b) => b.path.length - a.path.length)
  if (child === undefined) return null
  const inner = removeKey(child.value, child.path, target)
  return inner ?? (value instanceof Map && value.delete(child.key) ? child.path : null)
}

function childrenOf(
  value: Json,
  path: string
): readonly { key: string | number; path: string; value: Json }[] {
  if (typeof value !== 'object' || value === null) return []
  return [...value.entries()].map(([key, item]) => ({
    key,
    path: typeof key === 'number' ? `${path}[${key}]` : joinPath(path, key),
    value: item
  }))
}

function joinPath(parent: string, key: string): string {
  return parent === '' ? key : `${parent}.${key}`
}

function mapAsObject(_key: string, value: unknown): unknown {
  return value instanceof Map ? Object.fromEntries(value) : value
}
