/** Which change of a channel's variables each node has, or has on trial. It knows names, and no values. */
import { listFirst } from '../base/format-text.ts'
import { changeRef, isConfirmation } from '../trust/state/variable-changes.ts'
import { judgedChanges, type FleetView } from '../variables/current.ts'
import type { Verdict } from '../variables/verdict.ts'

const namedMax = 5

export interface ChangeFacts {
  /** The first eight bytes of its id, in hex. */
  readonly ref: string
  readonly names: readonly string[]
  /** When it was signed, and the time since. */
  readonly issuedMs: number
  readonly ageMs: number
  readonly verdict: Verdict | null
}

/** As a node reports them: the state, and the newest changes that its app has worked with. */
export type NodeVariables = { readonly state: string; readonly changes: readonly string[] }

/** Oldest first. */
export function changeFacts(fleet: FleetView, channel: string): readonly ChangeFacts[] {
  return judgedChanges(fleet, channel)
    .filter(({ known }) => !isConfirmation(known))
    .map(({ known, verdict }) => ({
      ref: changeRef(known).slice(0, 16),
      names: known.body.edits.map(({ name }) => name),
      issuedMs: known.body.head.issuedMs,
      ageMs: fleet.nowMs - known.body.head.issuedMs,
      verdict
    }))
}

export function hasChange(own: NodeVariables | undefined, { ref }: ChangeFacts): boolean {
  return own?.changes.some((one) => one.startsWith(ref)) === true
}

/**
 * A node takes all changes that have passed, and else the oldest without a verdict. If there is neither,
 * it is leaving one that has failed, or has got an open one with its first install.
 */
export function changesOnTrial(
  own: NodeVariables | undefined,
  changes: readonly ChangeFacts[]
): readonly ChangeFacts[] {
  if (own?.state !== 'trying') return []
  const newest = changes.findLastIndex((one) => hasChange(own, one))
  const having = (verdict: Verdict | null, all: typeof changes = changes.slice(newest + 1)) =>
    all.filter((one) => one.verdict === verdict)
  const choices = [
    having('passed'),
    having(null).slice(0, 1),
    having('failed').slice(-1),
    having(null, changes)
  ]
  return choices.find(({ length }) => length > 0) ?? []
}

export function namesOf(changes: readonly ChangeFacts[]): readonly string[] {
  return [...new Set(changes.flatMap(({ names }) => names))]
}

export interface VariablesTrial {
  readonly names: readonly string[]
  /** Whether the values have failed, and the previous ones are coming back. */
  readonly isReverting: boolean
}

export function describeTrial({ names, isReverting }: VariablesTrial): string {
  const list = listFirst(names, namedMax)
  return isReverting
    ? `going back to the previous ${names.length === 1 ? 'value' : 'values'} of ${list}`
    : `${names.length === 1 ? 'a new value' : 'new values'} of ${list} on trial`
}

/** The trial that a channel's nodes are in, with their names. Null if there is none. */
export function findTrial(
  nodes: readonly { readonly name: string; readonly variables?: NodeVariables }[],
  changes: readonly ChangeFacts[]
): (VariablesTrial & { readonly nodes: readonly string[] }) | null {
  const trying = nodes.filter(({ variables }) => changesOnTrial(variables, changes).length > 0)
  const tried = trying.flatMap(({ variables }) => changesOnTrial(variables, changes))
  if (tried.length === 0) return null
  const isReverting = tried.every(({ verdict }) => verdict === 'failed')
  return { names: namesOf(tried), isReverting, nodes: trying.map(({ name }) => name) }
}
