/** Formats the failures that a node reports. Everything in them is untrusted text. */
import { escapeText, formatTable } from '../../../core/base/format-text.ts'
import { formatAge } from '../../../core/base/quantities.ts'
import { detailLines, printable } from '../../../daemon/status/failure-details.ts'
import { releaseName } from '../../../publisher/release/select.ts'
import type {
  FailingRoute,
  ReportedFailure,
  RouteResult
} from '../../../core/records/failure-report.ts'
import { findStoredRelease } from '../../../core/trust/state/derive-state.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { toShortZ32 } from '../../../core/trust/z32.ts'

/** `shown` has the errors that are already on the screen, as for `detailLines`. */
export function failureLines(
  failure: ReportedFailure,
  trustState: TrustState,
  nowMs: number,
  shown?: Set<string>
): readonly string[] {
  const { release, atMs, source, message, routes } = failure
  const known = findStoredRelease(trustState, release)
  const name = known === null ? toShortZ32(release) : releaseName(known)
  const age = formatAge(Math.max(0, nowMs - atMs))
  const details = [...formatTable(routes.map(routeRow)), ...detailLines(failure, shown)]
  return [
    `${name}, ${escapeText(source)}, ${age}: ${printable(message)}`,
    ...details.map((line) => `  ${line}`)
  ]
}

/** The cause in a few words, with its worst route. */
export function failureCause({ message, routes: [route] }: ReportedFailure): string {
  if (route === undefined || route.new.failed === 0) return printable(message)
  const { failed, requests } = route.new
  return `${printable(message)}; ${printable(route.name)} failed ${failed} of ${requests}`
}

export function failureData({ routes, fault, probe, output, ...failure }: ReportedFailure) {
  const { release, atMs, source, message } = failure
  return {
    release,
    atMs,
    source: printable(source),
    message: printable(message),
    probe: probe && printable(probe),
    fault: fault && { text: printable(fault.text), remedy: printable(fault.remedy) },
    routes: routes.map(({ name, old, new: next }) => ({
      name: printable(name),
      old: resultData(old),
      new: resultData(next)
    })),
    output: output.split('\n').map(printable).join('\n')
  }
}

function resultData({ requests, failed, p95Us }: RouteResult) {
  return { requests, failed, p95Ms: p95Us && p95Us / 1_000 }
}

function routeRow({ name, old, new: next }: FailingRoute): readonly string[] {
  const counts = [old, next].map(({ failed, requests }) => `${failed} of ${requests}`)
  const times = [old, next].flatMap(({ p95Us }) =>
    p95Us === null ? [] : [Number((p95Us / 1_000).toPrecision(3))]
  )
  const latency = times.length === 2 ? `, p95 ${times.join(' → ')} ms` : ''
  return [`route ${printable(name)}`, `failed ${counts.join(' → ')}${latency}`]
}
