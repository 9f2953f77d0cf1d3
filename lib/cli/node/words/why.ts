import type { Failure } from '../../../host/diagnostics/failures.ts'
import type { WhyView } from '../../../node/views.ts'
import { escapeText, table } from '../../frame/text.ts'
import type { ParamsChange } from '../params.ts'
import { failureRows } from './failures.ts'
import { printable } from '../failure-details.ts'
import { changeLines } from './machine.ts'
import { placeLines } from './place.ts'
import { queuedText } from './queued.ts'

/** What the control socket answers to `why`. */
export interface NodeWhy extends WhyView {
  /** Absent or null: it changes none, or nobody can say yet. */
  readonly params?: ParamsChange | null
  /** The shadow report as lines. Older daemons omit this and `failures`. */
  readonly shadow?: readonly string[]
  readonly failures?: readonly Failure[]
}

/**
 * `ota-node why`: the sentence, then what is not met or not looked at yet. `long`: every condition
 * in the order it is checked, then the place of this node with its proof.
 */
export function whyLines(view: NodeWhy, { long }: { readonly long: boolean }): readonly string[] {
  const { conditions, params, queued } = view
  const next = queued === undefined ? [] : [`next: ${queuedText(queued)}`]
  const head = [escapeText(view.sentence), ...next, ...(params == null ? [] : changeLines(params))]
  const shadow = (view.shadow ?? []).map((line, at) => `${at === 0 ? '' : '  '}${printable(line)}`)
  const causes = [...shadow, ...table(failureRows(view.failures))]
  if (long) return [...head, ...grouped(conditions), ...placeLines(view), ...causes]
  // What runs is past all that was never looked at.
  const isOpen = view.state === 'running' ? [false] : [false, null]
  const open = conditions.filter(({ ok }) => isOpen.some((one) => one === ok))
  const met = conditions.length - open.length
  const rest = met === 0 ? [] : [`  ok  ${met} more; --long lists them, and the place of this node`]
  return [...head, ...grouped(open), ...rest, ...causes]
}

/** One line a condition; those that nobody looked at yet stand together by their names. */
function grouped(conditions: WhyView['conditions']): readonly string[] {
  const lines: string[] = []
  let open: string[] = []
  const close = (text: string): void => {
    if (open.length > 0) lines.push(`  ?   ${open.join(', ')} (${escapeText(text)})`)
    open = []
  }
  for (const [at, { id, ok, text }] of conditions.entries()) {
    if (ok === null) {
      open.push(id)
      if (conditions[at + 1]?.ok !== null || conditions[at + 1]?.text !== text) close(text)
    } else lines.push(`  ${(ok ? 'ok' : 'no').padEnd(3)} ${escapeText(text)}`)
  }
  return lines
}
