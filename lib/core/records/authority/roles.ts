/**
 * The roles that a network's signed list of keys (its trust) assigns. `root` signs trusts, `release` signs
 * releases, `brake` blocks a rollout, `beacon` signs periodic summaries of the current statements, `draw`
 * adds randomness to the rollout order, `build` attests builds, and `enrol` issues invites.
 */

import type { Bytes } from '../../base/bytes.ts'

/**
 * The role numbers of a trust document. Unknown roles are critical below 128, otherwise ignored.
 */
export const ROLE = {
  root: 1,
  release: 2,
  brake: 3,
  beacon: 4,
  draw: 5,
  build: 6,
  enrol: 7
} as const

export type RoleName = keyof typeof ROLE

export interface Member {
  readonly key: Bytes
  readonly label: string
  /** Role `draw` only: the anchor of one-time values and its first draw number. */
  readonly draw: { readonly root: Bytes; readonly first: number } | null
  /** Role `build` only. */
  readonly organisation: string | null
}

export interface Role {
  /** Wire number; see `ROLE`. */
  readonly role: number
  readonly threshold: number
  readonly members: readonly Member[]
}
