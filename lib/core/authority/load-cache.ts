import { equal, toHex, type Bytes } from '../base/bytes.ts'
import type { Statement } from '../records/authority/statement.ts'
import {
  restoreTrustState,
  type RestoreResult,
  type StoredStatement,
  type TrustRoots
} from '../trust/intake/restore.ts'
import { formatJoin } from '../trust/join-string.ts'

/**
 * Spares a process that opens one folder repeatedly from decoding and verifying its statements
 * again. Every file is still read, and a result is reused only for the same bytes.
 */
export class LoadCache {
  readonly #files = new Map<string, { readonly bytes: Bytes; readonly statement: Statement }>()
  #last: {
    readonly roots: string
    readonly stored: readonly StoredStatement[]
    readonly result: RestoreResult
  } | null = null

  /** The statement in the file that is named after `id`. */
  decode(id: Bytes, bytes: Bytes, decode: () => Statement): Statement {
    const known = this.#files.get(toHex(id))
    if (known !== undefined && equal(known.bytes, bytes)) return known.statement
    const statement = decode()
    this.#files.set(toHex(id), { bytes, statement })
    return statement
  }

  /** Like `restoreTrustState`, for statements from `decode`. */
  restore(given: TrustRoots, stored: readonly StoredStatement[]): RestoreResult {
    const roots = [given.checkpoint, given.adopted]
      .map((one) => formatJoin(given.network, one))
      .join()
    const last = this.#last
    const isSame =
      last?.roots === roots &&
      last.stored.length === stored.length &&
      last.stored.every(
        ({ statement, settled }, i) =>
          statement === stored[i]?.statement && settled === stored[i].settled
      )
    if (isSame) return last.result
    this.#last = { roots, stored, result: restoreTrustState(given, stored) }
    // A monitor runs for years, while old statements are pruned.
    const present = new Set(stored.map(({ statement }) => statement))
    for (const [hex, { statement }] of this.#files)
      if (!present.has(statement)) this.#files.delete(hex)
    return this.#last.result
  }
}
