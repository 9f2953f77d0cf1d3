import { fromText, toText, type Bytes } from '../../../core/base/bytes.ts'
import * as json from '../../../core/records/json-format.ts'
import { generationName } from '../../system/persist-disk.ts'

const metaFormat = json.struct(
  {
    schema: json.count,
    class: json.oneOf('none', 'snapshot', 'append-only', 'external'),
    /** The generation it was made from; null: it began empty. */
    from: json.nullable(json.matching(generationName)),
    /** The upgrade that made it. */
    op: json.count,
    /** All data is on disk. An unsealed generation is garbage. */
    sealed: json.boolean,
    /** A rolled-back version wrote to it; only the operator removes it. */
    rejected: json.boolean,
    /** Digest of the check result at creation, if the check reported hashes. */
    digest: json.optional(json.nullable(json.string))
  },
  { v: 1 }
)

/** The content of `state/<gen>.meta`, which the app never sees. */
export type GenMeta = json.Infer<typeof metaFormat>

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
