/** The result of one check of `doctor`. */
export interface Finding {
  readonly id: string
  readonly state: 'ok' | 'warn' | 'fail'
  readonly text: string
  /** The suggested fix, if any. */
  readonly next: string | null
  /** Replaces `next` in a public network, whose operators have no keys. Absent if `next` needs none. */
  readonly forOperator?: string
  /** The commands in `next` that must be run on another machine. */
  readonly forOthers?: readonly string[]
}

export function finding(
  id: string,
  state: Finding['state'],
  text: string,
  next: string | null = null
): Finding {
  return { id, state, text, next }
}
