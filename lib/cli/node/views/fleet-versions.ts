import type { Share } from '../../../core/evidence/census/fleet-summary.ts'
import { pluralize, escapeText, formatTable } from '../../../core/base/format-text.ts'
import { formatAge } from '../../../core/base/quantities.ts'
import type { FleetView, LabelledShare } from '../../../daemon/status/fleet-versions.ts'

/** Formats the output of `ota-node versions`. */
export function formatFleet(view: FleetView, nowMs = Date.now()): readonly string[] {
  const { nodes, errorNodes, sampled, before, asOfMs } = view
  if (sampled === 0) return ['no census yet: nodes report their version once an hour']
  const size = errorNodes === 0 ? pluralize(nodes, 'node') : `${nodes} ± ${errorNodes} nodes`
  const earlier = before === 0 ? '' : `, ${before} in the hours before`
  const method = errorNodes === 0 ? 'all counted' : `from a sample of ${sampled}`
  const rows = [
    ...sectionRows('release', view.versions),
    ...sectionRows('platform', view.platforms),
    ...sectionRows('protocol', view.protocols),
    ...sectionRows('era', view.eras),
    ...sectionRows('waits', view.waits)
  ]
  const head = ['', '', 'nodes', 'by weight']
  const age = asOfMs === undefined ? 'up to 2 h ago' : formatAge(nowMs - asOfMs)
  return [
    `${size}, ${method}${earlier}`,
    ...formatTable([head, ...rows]),
    `as of ${age}: nodes report hourly`
  ]
}

function sectionRows(
  heading: string,
  parts: readonly LabelledShare[]
): readonly (readonly string[])[] {
  return parts.map(({ name, release, byCount, byWeight }, index) => {
    const id = release === undefined ? '' : `  ${release.slice(0, 8)}`
    return [
      index === 0 ? heading : '',
      `${escapeText(name)}${id}`,
      percent(byCount),
      percent(byWeight)
    ]
  })
}

function percent({ ppm, errorPpm }: Share): string {
  return errorPpm === 0 ? `${tenths(ppm)} %` : `${tenths(ppm)} ± ${tenths(errorPpm)} %`
}

function tenths(ppm: number): string {
  return (ppm / 10_000).toFixed(1)
}
