import type { Slot } from '../../../lib/core/cutover/state.ts'

/** An app process. It outlives the daemon, and the launcher remembers its exit. */
export interface Proc {
  readonly release: string
  readonly gen: string
  readonly role: 'waiting' | 'primary' | 'released' | 'down'
  /** The release whose tree it was started from. */
  readonly tree: string
}

export function slotOf(proc: Proc | null): Slot | null {
  if (proc === null) return null
  const { release, role, tree } = proc
  const status = role === 'down' || role === 'released' ? role : 'starting'
  return { release, tree, status, exits: [] }
}
