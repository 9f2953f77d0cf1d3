/** The words for nodes, routes and faults, which the list of problems shares with the views. */
import { listFirst, pluralize } from '../base/format-text.ts'
import { formatDuration, formatShare } from '../base/quantities.ts'
import { formatSize, MINUTE, PPM, SECOND } from '../base/units.ts'
import { describeReason } from '../records/describe-reason.ts'
import type { RouteChange } from '../records/diagnosis.ts'
import type { NodeFaults } from '../records/node-faults.ts'
import type { NodeFacts } from './facts.ts'
import type { Figure } from './problem.ts'

type Faults = Required<NodeFaults>

export function failedShare({ count, requests }: Faults['errors']): number {
  return Math.min(1, count / Math.max(1, requests))
}

export function describeErrors(errors: Faults['errors'], isOver = false): string {
  const unanswered = `${isOver ? 'got' : 'get'} no answer in time`
  const what = errors.outcome === 'unanswered' ? unanswered : isOver ? 'failed' : 'fail'
  return `${formatShare(failedShare(errors) * PPM)} of requests ${what}`
}

export function describeDisk({ code, freeBytes }: Faults['disk']): string {
  if (code !== 'NO_SPACE') return `cannot write to its disk (${code})`
  return `out of disk space${freeBytes === null ? '' : ` (${formatSize(freeBytes)} free)`}`
}

export function roughly(ms: number): string {
  const unit = ms < MINUTE - SECOND ? SECOND : MINUTE
  return formatDuration(Math.max(1, Math.round(ms / unit)) * unit)
}

export function seconds(ms: number | undefined): Figure | null {
  return ms === undefined ? null : { value: Math.round(ms / SECOND), unit: 'seconds' }
}

/** Such as ` for 5 min`. Empty for a fault that has just begun. */
export function lasting(forMs = 0): string {
  return forMs >= SECOND ? ` for ${roughly(forMs)}` : ''
}

export function describeActivity({ state, reason }: NodeFacts): string {
  return reason === null ? `its state is ${state}` : describeReason(reason)
}

const variablesTexts = new Map([
  ['applied', 'the app has the current values'],
  ['waiting', 'a change is waiting for its turn or its verdict'],
  ['trying', 'the app is trying other values'],
  ['failed', 'the app fails here with the current values, and keeps its earlier ones'],
  ['restart', 'the app gets the current values only after a restart of the service'],
  [
    'unreadable',
    'this node cannot decrypt them: it is revoked, or has joined for another channel and needs an invite again'
  ],
  ['incomplete', 'a change is missing, or no current signer has signed it'],
  ['lapsed', 'a removed signer set a value that new nodes cannot get; import all variables again']
])

export function describeVariables(state: string): string {
  return variablesTexts.get(state) ?? state
}

/** A canary that fails fewer of its requests is not said to have more errors. */
const minShownShare = 0.01

/** The canary's error rate with the release and before it, if it is clearly higher. */
export function errorRates({ rates }: NodeFacts, release: string) {
  if (rates?.release !== release || rates.new.requests === 0) return { figure: null, text: '' }
  const [before = 0, after = 0] = [rates.old, rates.new].map(errorShare)
  if (after < Math.max(2 * before, minShownShare)) return { figure: null, text: '' }
  const text = `errors ${formatShare(before * PPM)} → ${formatShare(after * PPM)}`
  return { figure: { value: after, unit: 'ratio' } as const, text }
}

/** Error output cannot be harmless if more requests fail too. */
export function isOnlyOutputWorse({ reason, rates }: NodeFacts): boolean {
  const failsMore = rates !== null && errorShare(rates.new) > errorShare(rates.old)
  return reason?.findingKind === 'output' && !failsMore
}

function errorShare({ errors, requests }: NonNullable<NodeFacts['rates']>['new']): number {
  return errors / Math.max(1, requests)
}

const failureTexts = new Map([
  ['failed', 'errors'],
  ['unanswered', 'unanswered requests'],
  ['refused', '4xx or empty responses']
])
const quantiles = new Set(['p50', 'p95', 'p99'])

export function isSlowRoute(route: RouteChange | null): boolean {
  return route !== null && quantiles.has(route.measure)
}

/** The route on which the node's analysis has found `release` to be worse. */
export function comparedRoute({ faults }: NodeFacts, release: string): RouteChange | null {
  const { compared } = faults?.diagnosis ?? {}
  return compared?.release === release.slice(0, 8) ? compared.route : null
}

/** Such as `slower on GET /products (p95 5 → 400 ms)`. Empty for a measure that this version does not know. */
export function describeRoute(route: RouteChange | null): string {
  if (route === null) return ''
  const { measure, name = 'one route', others } = route
  const more = others === 0 ? '' : ` and ${pluralize(others, 'other route')}`
  if (isSlowRoute(route))
    return `slower on ${name} (${measure} ${describeChange(route, 1_000)} ms)${more}`
  const what = failureTexts.get(measure)
  return what === undefined ? '' : `${what} on ${name} (${describeChange(route, 10_000)} %)${more}`
}

/** One comparison of the release with the old version: its worst route, or else its share of errors. */
export function describeComparison(node: NodeFacts, release: string): string {
  return describeRoute(comparedRoute(node, release)) || errorRates(node, release).text
}

/** Joins the parts of a problem's text that are not empty. */
export function withDetails(text: string, ...details: readonly (string | undefined)[]): string {
  return [text, ...details].filter(Boolean).join('; ')
}

function describeChange({ old, new: next }: RouteChange, unit: number): string {
  const rounded = (value: number): number =>
    Number((value / unit).toPrecision(value < 10 * unit ? 2 : 3))
  return `${old === null ? 'unused' : rounded(old)} → ${rounded(next)}`
}

/**
 * Adds the name to each short key in a text that lacks one. What a node of a private network
 * publishes must not contain names, so its reader adds them. `names` is by short key.
 */
export function nameNodes(text: string, names: ReadonlyMap<string, string>): string {
  // oxlint-disable-next-line messages/no-matching -- It adds names to keys, whatever the words are.
  return text.replaceAll(/(?<= )[a-z\d]{8}(?=[ ,;:]|$)/g, (key) => {
    const name = names.get(key)
    return name && name !== key ? `${name} (${key})` : key
  })
}

/** A text names so many nodes, and counts the others. */
export const namedMax = 3

type Named = { readonly key: string; readonly name: string; readonly channel?: string | null }

/** The node's name, with its short key if another node of its channel has the same name. */
export function shownName({ key, name }: Named, nodes: readonly Named[]): string {
  const { channel } = nodes.find((one) => one.key === key) ?? {}
  const isShared = nodes.some(
    (one) => one.name === name && one.key !== key && one.channel === (channel ?? one.channel)
  )
  return isShared ? `${name} (${key.slice(0, 8)})` : name
}

/** The first three of `listed` by name, and the number of the others. `nodes` are all that the reader knows. */
export function listNames(listed: readonly Named[], nodes: readonly Named[]): string {
  const names = listed.map((node, index) => (index < namedMax ? shownName(node, nodes) : ''))
  return listFirst(names, namedMax)
}

/** Whether a channel is not the default one, and so says which app is meant. */
export function isOtherChannel(channel: string | null): boolean {
  return channel !== null && channel !== 'stable'
}

/** A server can run one service for each channel, and all of them have its name. */
export function serviceName(name: string, channel: string | null, hasChannels: boolean): string {
  return channel !== null && (hasChannels || isOtherChannel(channel))
    ? `${name} (${channel})`
    : name
}

/** Nodes of one name on different channels are the services of one server. */
export function countServers(
  nodes: readonly { readonly name: string; readonly channel: string | null }[]
): number {
  const services = new Map<string, number>()
  const servers = new Map<string, number>()
  for (const { name, channel } of nodes) {
    const count = (services.get(`${channel} ${name}`) ?? 0) + 1
    services.set(`${channel} ${name}`, count)
    servers.set(name, Math.max(count, servers.get(name) ?? 0))
  }
  return [...servers.values()].reduce((sum, count) => sum + count, 0)
}
