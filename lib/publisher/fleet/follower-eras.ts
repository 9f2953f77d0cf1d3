/**
 * Counts the followers (nodes without an invite) whose release does not support an era, a protocol change
 * that all nodes activate together. They cannot block its activation, and their app stops at it.
 */
import { listFirst, pluralize } from '../../core/base/format-text.ts'
import { followerScale, runningFollowers } from './followers.ts'
import type { NodeList, NodeRow } from './types.ts'

const versionsMax = 3

export type FollowerSupport = {
  readonly total: number
  /** Those that run a release without the era. */
  readonly lacking: number
  /** Those whose release could not be read. */
  readonly unknown: number
  /** It quotes the labels of releases, so escape it for a terminal. */
  readonly text: string
}

/** In a sample, the counts are estimates. Null if no follower runs a release. */
export function followerSupport(
  list: NodeList,
  era: string,
  supports: (follower: NodeRow) => boolean | null
): FollowerSupport | null {
  const rows = runningFollowers(list).filter(({ release }) => release !== null)
  if (rows.length === 0) return null
  const scale = followerScale(list)
  const count = ({ length }: readonly NodeRow[]): number => Math.round(length * scale)
  const lacking = rows.filter((row) => supports(row) === false)
  const unknown = rows.filter((row) => supports(row) === null)
  const about = list.sample ? 'about ' : ''
  const all = pluralize(count(rows), 'follower')
  const parts = [
    lacking.length > 0 &&
      `${about}${count(lacking)} of ${all} ${count(lacking) === 1 ? 'runs' : 'run'} a release without ${era} (${versionsOf(lacking)})`,
    unknown.length > 0 &&
      `for ${about}${count(unknown)} of ${all}, support of ${era} is unknown (${versionsOf(unknown)})`
  ].filter((part) => part !== false)
  const text =
    parts.length === 0
      ? `${about}${count(rows)} of ${all} ${count(rows) === 1 ? 'supports' : 'support'} ${era}`
      : `${parts.join('; ')}; followers cannot block the date, and those without the era stop their app at it`
  return { total: count(rows), lacking: count(lacking), unknown: count(unknown), text }
}

function versionsOf(rows: readonly NodeRow[]): string {
  return listFirst([...new Set(rows.map(({ version }) => version ?? ''))], versionsMax)
}
