import { fromText, toText, type Bytes } from '../../../core/base/bytes.ts'
import * as json from '../../../core/records/json-format.ts'
import type { StateRules } from '../../../core/records/ota-json/types.ts'

/** The content of `state/<gen>.meta`, which the app never sees. */
export interface GenMeta {
  readonly schema: number
  readonly class: StateRules['class']
  /** The generation it was made from; null: it began empty. */
  readonly from: string | null
  /** The upgrade that made it. */
  readonly op: number
  /** All data is on disk. An unsealed generation is garbage. */
  readonly sealed: boolean
  /** A rolled-back version wrote to it; only the operator removes it. */
  readonly rejected: boolean
  /** Digest of the check result at creation, if the check reported hashes. */
  readonly digest?: string | null
}

const GENERATION = /^\d{1,10}-\d{1,15}$/

const metaFormat = json.object<GenMeta>(
  {
    schema: ['schema', json.count],
    class: ['class', json.oneOf('none', 'snapshot', 'append-only', 'external')],
    from: ['from', json.nullable(json.matching(GENERATION))],
    op: ['op', json.count],
    sealed: ['sealed', json.boolean],
    rejected: ['rejected', json.boolean],
    digest: ['digest', json.optional(json.nullable(json.string))]
  },
  { v: 1 }
)

export function encodeMeta(meta: GenMeta): Bytes {
  return fromText(json.stringify(metaFormat, meta) + '\n')
}

/** Throws `JOURNAL_DAMAGED`, for another format `JOURNAL_NEWER`. */
export function decodeMeta(bytes: Bytes, path: string): GenMeta {
  const text = toText(bytes)
  json.rejectNewer(text, `"${path}"`)
  const hint = 'the app state is untouched; restore this file from a backup'
  const meta = json.parse(metaFormat, text, `"${path}"`, hint)
  return { ...meta, digest: meta.digest ?? null }
}

/** Whether `value` is the name of a generation, `<schema>-<n>`. */
export function isGen(value: unknown): value is string {
  return typeof value === 'string' && GENERATION.test(value)
}
