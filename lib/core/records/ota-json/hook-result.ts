import type { Bytes } from '../../base/bytes.ts'
import { Field } from './field.ts'
import { parseJson } from './strict-json.ts'

/** A hook's summary of one state generation. A migration may omit `kinds`. */
export interface CheckResult {
  readonly schema: number
  readonly kinds: ReadonlyMap<string, { readonly count: number; readonly hash: string | null }>
}

const FILE = 'the result'
const KINDS_MAX = 64

/**
 * `{"schema": n, "kinds": {"name": {"count": n, "hash": "…"}}}`, as strict as `ota.json`. Throws
 * `BAD_TREE` with the path.
 */
export function decodeCheckResult(bytes: Bytes): CheckResult {
  const get = new Field(parseJson(bytes, FILE), '', FILE).object('schema', 'kinds')
  const kinds = get('kinds')
    .or([], (field) => field.entries(KINDS_MAX))
    .map(([name, field]) => {
      const getInKind = field.object('count', 'hash')
      const count = getInKind('count').integer(0, Number.MAX_SAFE_INTEGER)
      return [name, { count, hash: getInKind('hash').or(null, (hash) => hash.text(128)) }] as const
    })
  return { schema: get('schema').integer(0, 0xffffffff), kinds: new Map(kinds) }
}
