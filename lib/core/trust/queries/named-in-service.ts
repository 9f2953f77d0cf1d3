import { equal } from '../../base/bytes.ts'
import { inServiceOf } from '../../records/authority/in-service-extension.ts'
import type { KnownRelease } from '../state/known-statement.ts'

/**
 * The `candidates` that may be in service according to `later` releases; both are newest first. That
 * is the newest that any of them names, and the one that the newest names. The two differ if a
 * release was halted after it had been named, or if a home was behind.
 */
export function namedInService(
  candidates: readonly KnownRelease[],
  later: readonly KnownRelease[]
): readonly KnownRelease[] {
  return [later, later.slice(0, 1)].flatMap((releases) => {
    const named = releases.flatMap(({ body }) => inServiceOf(body).completed)
    return candidates.find(({ id }) => named.some((other) => equal(other, id))) ?? []
  })
}
