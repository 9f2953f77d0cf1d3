/** The routes of the modelled service, and what releases and clients can do to them. */
import { MINUTE } from '../../core/base/units.ts'
import { unmatchedRoute } from '../../core/records/measurement.ts'

export interface RouteModel {
  readonly name: string
  /** Its requests, as a share of the node's usual request rate. */
  readonly share: number
  /** Multiples of the node's usual median latency and error rate. */
  readonly latency: number
  readonly errors: number
  /** Further shares of its requests: 5xx, 4xx or empty, never answered, and 40 times as slow. */
  readonly failing?: number
  readonly refused?: number
  readonly hanging?: number
  readonly stalling?: number
}

/** The version that serves, and when. */
export interface Serving {
  readonly isNew: boolean
  /** The time since its process started, and since the node first upgraded; negative before that. */
  readonly ageMs: number
  readonly sinceUpgradeMs: number
}

export type Workload = (serving: Serving) => readonly RouteModel[]

const [home, api, checkout, report] = ['GET /', 'GET /api/:id', 'POST /checkout', 'GET /report']

const usual: readonly RouteModel[] = [
  { name: home, share: 0.6, latency: 1, errors: 1 },
  { name: api, share: 0.35, latency: 0.75, errors: 1 },
  { name: checkout, share: 0.03, latency: 3, errors: 1 },
  { name: report, share: 0.01, latency: 15, errors: 1 },
  { name: unmatchedRoute, share: 0.01, latency: 0.05, errors: 0, refused: 1 }
]

type Change = (route: RouteModel) => Partial<RouteModel>

function changed(change: Change, routes = usual): readonly RouteModel[] {
  return routes.map((route) =>
    route.name === unmatchedRoute ? route : { ...route, ...change(route) }
  )
}

const only =
  (name: string, change: Partial<RouteModel>): Change =>
  (route) =>
    route.name === name ? change : {}
const slower =
  (times: number): Change =>
  ({ latency }) => ({ latency: times * latency })
const scaled =
  (times: number): Change =>
  ({ share }) => ({ share: times * share })

function release(next: readonly RouteModel[], old = usual): Workload {
  return ({ isNew }) => (isNew ? next : old)
}

/** Either version, for some time after each start. */
function coldStart(forMs: number, cold: readonly RouteModel[]): Workload {
  return ({ ageMs }) => (ageMs < forMs ? cold : usual)
}

/** Clients change their requests just as the node upgrades. */
function clients(next: readonly RouteModel[]): Workload {
  return ({ sinceUpgradeMs }) => (sinceUpgradeMs >= 0 ? next : usual)
}

export const steadyWorkload: Workload = () => usual

/** A release that multiplies the error rate and the latency of every route. */
export function scaledWorkload(errors: number, latency: number): Workload {
  return release(changed((route) => ({ errors, latency: latency * route.latency })))
}

const refusing = changed(() => ({ refused: 1, errors: 0 }))
const probed = [
  ...usual.map((route) => ({ ...route, share: 0.03 * route.share })),
  { name: 'GET /healthz', share: 0.97, latency: 0.05, errors: 0 }
]
const polling = [...usual, { name: 'GET /poll', share: 0.3, latency: 500, errors: 1 }]
/** Twice the usual traffic on unknown paths, and as much as usual on unknown identifiers. */
const scanned = usual.map((route) => {
  if (route.name === api) return { ...route, share: 2 * route.share, refused: 0.5 }
  return route.name === unmatchedRoute ? { ...route, share: 2 } : route
})

/** Releases that should be halted. The launcher counts an empty page like a 404. */
export const badWorkloads = {
  '404': release(refusing),
  'route-errors': release(changed(only(report, { failing: 1 }))),
  'route-hang': release(changed(only(checkout, { hanging: 1 }))),
  'tail-latency': release(changed(() => ({ stalling: 0.02 }))),
  'probed-latency': release(
    changed((route) => (route.errors === 0 ? {} : slower(10)(route)), probed),
    probed
  ),
  'late-errors': ({ isNew, ageMs }) => (isNew && ageMs >= 20 * MINUTE ? failingLate : usual)
} as const satisfies Record<string, Workload>

const failingLate = changed(() => ({ failing: 0.2 }))

/** Releases that should complete. */
export const goodWorkloads = {
  'fix-404': release(usual, refusing),
  'fix-route': release(usual, changed(only(api, { failing: 1 }))),
  'cold-errors': coldStart(
    MINUTE,
    changed(() => ({ failing: 0.1 }))
  ),
  'cold-latency': coldStart(3 * MINUTE, changed(slower(5))),
  'mix-shift': clients(changed(only(report, { share: 0.3 }))),
  'long-polls': clients(polling),
  scanner: ({ sinceUpgradeMs }) =>
    sinceUpgradeMs >= 0 && sinceUpgradeMs % (10 * MINUTE) < 4 * MINUTE ? scanned : usual,
  'double-load': clients(changed(scaled(2))),
  'small-latency': release(
    changed(() => ({ latency: 0.15 })),
    changed(() => ({ latency: 0.05 }))
  )
} as const satisfies Record<string, Workload>

export const workloads = { ...badWorkloads, ...goodWorkloads }
export type WorkloadName = keyof typeof workloads

export function isWorkloadName(name: string): name is WorkloadName {
  return Object.hasOwn(workloads, name)
}
