import type { Failure } from '../../../host/deploy/diagnostics/failure-store.ts'
import type { WhyView } from '../../../daemon/node/status/views.ts'
import { escapeText, formatTable } from '../../../core/base/format-text.ts'
import type { ParamsChange } from '../../../daemon/status/app-params.ts'
import { failureRows } from './failures.ts'
import { printable } from '../../../daemon/status/failure-details.ts'
import { formatParamChanges } from './deployment.ts'
import { formatPosition } from './rollout-position.ts'
import { formatQueuedRelease } from './queued-release.ts'

/** The response to `GET /why` on the control socket. */
export interface NodeWhy extends WhyView {
  /** Absent or null if the release changes no parameters, or that is not known yet. */
  readonly params?: ParamsChange | null
  /** The shadow report as lines. Older daemons omit this and `failures`. */
  readonly shadow?: readonly string[]
  readonly failures?: readonly Failure[]
}

/**
 * Formats `ota-node why`: a summary, then the unmet and unchecked conditions. With `long`, lists
 * every condition in evaluation order, then the node's rollout position and its proof.
 */
export function formatWhy(view: NodeWhy, { long }: { readonly long: boolean }): readonly string[] {
  const { conditions, params, queued } = view
  const next = queued === undefined ? [] : [`next: ${formatQueuedRelease(queued)}`]
  const head = [
    escapeText(view.sentence),
    ...(view.analysis ? [`analysis: ${escapeText(view.analysis.text)}`] : []),
    ...next,
    ...(params == null ? [] : formatParamChanges(params))
  ]
  const shadow = (view.shadow ?? []).map(
    (line, index) => `${index === 0 ? '' : '  '}${printable(line)}`
  )
  const causes = [...shadow, ...formatTable(failureRows(view.failures))]
  if (long) return [...head, ...formatConditions(conditions), ...formatPosition(view), ...causes]
  // Unchecked conditions no longer matter once the release is running.
  const shownResults = view.state === 'running' ? [false] : [false, null]
  const unmet = conditions.filter(({ ok }) => shownResults.some((result) => result === ok))
  const met = conditions.length - unmet.length
  const rest = met === 0 ? [] : [`  ok  ${met} more; --long lists them, and the place of this node`]
  return [...head, ...formatConditions(unmet), ...rest, ...causes]
}

/** One line per condition. Adjacent unchecked conditions with the same text share a line. */
function formatConditions(conditions: WhyView['conditions']): readonly string[] {
  const lines: string[] = []
  let unchecked: string[] = []
  const flush = (text: string): void => {
    if (unchecked.length > 0) lines.push(`  ?   ${unchecked.join(', ')} (${escapeText(text)})`)
    unchecked = []
  }
  for (const [index, { id, ok, text }] of conditions.entries()) {
    if (ok === null) {
      unchecked.push(id)
      if (conditions[index + 1]?.ok !== null || conditions[index + 1]?.text !== text) flush(text)
    } else lines.push(`  ${(ok ? 'ok' : 'no').padEnd(3)} ${escapeText(text)}`)
  }
  return lines
}
