/**
 * Anyone can read a status, so it names no route. In a private network it has an alias for each, and
 * the record with the node's name says what the alias stands for.
 */
import { fromText, type Bytes } from '../../../core/base/bytes.ts'
import type { RouteChange } from '../../../core/records/diagnosis.ts'
import type { StatusReport } from '../../../core/records/status-report.ts'
import { hash } from '../../../core/trust/hash.ts'

const aliasTag = fromText('upswell/route-alias/1')

/** `secret` keeps readers from testing a guess against an alias. `hide` removes secrets from a name. */
export function withRouteAliases(
  report: StatusReport,
  secret: Bytes,
  hide: (name: string) => string
): StatusReport {
  const routeNames: { alias: number; name: string }[] = []
  const aliased = mapRoutes(report, (route) => {
    if (route.name === undefined) return route
    const digest = hash([aliasTag, fromText(route.name)], secret)
    const alias = new DataView(digest.buffer, digest.byteOffset).getUint32(0) || 1
    if (routeNames.every((one) => one.alias !== alias))
      routeNames.push({ alias, name: hide(route.name) })
    return { ...route, alias }
  })
  return routeNames.length === 0 ? report : { ...aliased, routeNames }
}

/** The two records travel apart, so a route stays unnamed until the matching name has arrived. */
export function withRouteNames(
  report: StatusReport,
  names: StatusReport['routeNames'] = []
): StatusReport {
  return mapRoutes(report, (route) => {
    const name = names.find(({ alias }) => alias === route.alias)?.name
    return name === undefined ? route : { ...route, name }
  })
}

/** Whether the node has sent the name of a route that has yet to arrive. */
export function awaitsRouteName({ faults }: StatusReport): boolean {
  const { risenRoute, compared } = faults?.diagnosis ?? {}
  return [risenRoute, compared?.route].some((one) => one?.alias && one.name === undefined)
}

function mapRoutes(report: StatusReport, map: (route: RouteChange) => RouteChange): StatusReport {
  const { faults } = report
  if (faults?.diagnosis === undefined) return report
  const { risenRoute, compared } = faults.diagnosis
  const diagnosis = {
    ...faults.diagnosis,
    risenRoute: risenRoute && map(risenRoute),
    compared: compared && { ...compared, route: compared.route && map(compared.route) }
  }
  return { ...report, faults: { ...faults, diagnosis } }
}
