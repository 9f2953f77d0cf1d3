/** Finds the services that an operator means by a server's name or a node's key. */
import { OtaError } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'
import type { Revocations } from '../../core/trust/revocations.ts'
import { findNode } from './find-node.ts'

interface Service {
  readonly key: string
  readonly name: string
  readonly channel: string | null
  readonly state: string
  readonly member: boolean
}

/**
 * Returns at least one, and at most one for each channel. Throws `USAGE` if there is none, or if
 * nodes that are not one server's could be meant.
 */
export function findServices<T extends Service>(
  all: readonly T[],
  { text, channel }: { readonly text: string; readonly channel: string | null },
  trustState: Revocations
): readonly T[] {
  const find = (rows: readonly T[]): T[] => {
    const unseen = { slots: [], seenMs: 0 }
    const known = rows.map(({ key, name }) => ({ ...unseen, key, names: [{ name, seenMs: 0 }] }))
    const key = findNode(known, text, trustState)?.key
    return rows.filter((row) => row.key === key)
  }
  const findAll = (rows: readonly T[]): T[] => {
    const named = rows.filter(({ name }) => name === text)
    const channels = new Set(named.map((row) => row.channel))
    const isOneServer = channels.size > 1 && named.every((row) => row.member === named[0]?.member)
    if (!isOneServer) return find(rows)
    return [...channels].flatMap((one) => find(rows.filter((row) => row.channel === one)))
  }
  const rows = all.filter((row) => row.channel === (channel ?? row.channel))
  // A replaced machine stays listed for a week, often under the same name.
  const online = findAll(rows.filter(({ state }) => state !== 'offline'))
  const found = online.length > 0 ? online : findAll(rows)
  if (found.length > 0) return found
  const where = channel === null ? '' : ` on channel ${escapeText(channel)}`
  throw new OtaError('USAGE', `no node "${escapeText(text)}" is known${where}`, {
    hint: 'give a name or key that "ota-publish nodes" shows'
  })
}
