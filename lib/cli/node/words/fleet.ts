import type { Share } from '../../../crowd/sets/fleet.ts'
import { amount, escapeText, table } from '../../frame/text.ts'
import type { FleetView, NamedPart } from '../fleet/versions.ts'

/** The same for a person. */
export function fleetLines(view: FleetView): readonly string[] {
  const { nodes, errorNodes, sampled, before } = view
  if (sampled === 0) return ['no census yet: nodes tell once an hour what they run']
  const size = errorNodes === 0 ? amount(nodes, 'node') : `${nodes} ± ${errorNodes} nodes`
  const earlier = before === 0 ? '' : `, ${before} in the hours before`
  const how = errorNodes === 0 ? 'all counted' : `from a sample of ${sampled}`
  const rows = [
    ...rowsOf('release', view.versions),
    ...rowsOf('platform', view.platforms),
    ...rowsOf('protocol', view.protocols),
    ...rowsOf('era', view.eras),
    ...rowsOf('waits', view.waits)
  ]
  const head = ['', '', 'nodes', 'by weight']
  return [`${size}, ${how}${earlier}`, ...table([head, ...rows])]
}

function rowsOf(what: string, parts: readonly NamedPart[]): readonly (readonly string[])[] {
  return parts.map(({ name, release, byCount, byWeight }, at) => {
    const id = release === undefined ? '' : `  ${release.slice(0, 8)}`
    return [at === 0 ? what : '', `${escapeText(name)}${id}`, percent(byCount), percent(byWeight)]
  })
}

function percent({ ppm, errorPpm }: Share): string {
  return errorPpm === 0 ? `${tenths(ppm)} %` : `${tenths(ppm)} ± ${tenths(errorPpm)} %`
}

function tenths(ppm: number): string {
  return (ppm / 10_000).toFixed(1)
}
