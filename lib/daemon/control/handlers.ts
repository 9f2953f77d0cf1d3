import { OtaError } from '../../core/base/errors.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import type { ControlApi } from '../../net/control/server.ts'
import type { Failure } from '../../host/deploy/diagnostics/failure-store.ts'
import { nameNodes } from '../../core/problems/wording.ts'
import { withoutRoutes } from '../../core/records/measurement.ts'
import { parseChoice } from '../../core/rollout/approval/votes.ts'
import { fromZ32, toShortZ32, toZ32 } from '../../core/trust/z32.ts'
import { formatTime } from '../../host/system/date-time.ts'
import { toHex } from '../../core/base/bytes.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { admittedReleases, compareToInstalled } from '../../core/trust/state/release-order.ts'
import { findStoredRelease } from '../../core/trust/state/derive-state.ts'
import { pluralize } from '../../core/base/format-text.ts'
import type { StatusView, WhyView } from '../node/views/views.ts'
import type { Node } from '../node/node.ts'
import { findNewerFleetRelease } from '../status/newer-release.ts'
import { isPrivate } from '../../core/records/authority/privacy.ts'
import type { DeploymentView } from '../status/deployment.ts'
import { killWarnings, mistakeProblem } from '../status/local-notices.ts'
import type { ReleaseDetails } from '../status/release-details.ts'
import type { StatusReport } from '../../core/records/status-report.ts'
import type { NodeStatus } from '../status/node-status.ts'
import { ownOutlook } from '../status/own-outlook.ts'
import { ownProblems, refusedReleases } from '../status/own-problems.ts'
import { buildFleetReport } from '../status/publish-status.ts'
import type { BundleService } from '../bundles/bundle-service.ts'
import { fleetView } from '../status/fleet-versions.ts'
import { inviteSlotStatus, type SlotView } from '../status/invite-slot.ts'
import { parseLabels } from '../node/operator/operator-settings.ts'
import type { ControlDeps } from './deps.ts'
import { peerAgreement } from '../../net/replica/network.ts'
import { sleep } from '../../core/base/sleep.ts'

/** Peers answer within a round trip. Later answers are still handled by normal gossip. */
const minWaitMs = SECOND
const maxWaitMs = 6 * SECOND
const pollMs = SECOND / 4
const maxReasonLength = 200

/** Ids are z-base-32. */
interface UpdateCheckResult {
  /** `asked` peers were queried; `agree` of them now have this node's authority digest. */
  readonly asked: number
  readonly agree: number
  /** Statements admitted during the check. */
  readonly news: readonly { readonly id: string; readonly type: string }[]
  /** The latest release, if it is newer than the running one. */
  readonly newest: string | null
  readonly message: string
}

/**
 * Queries all peers and waits for their answers. Throws `NO_PEERS` if none is connected, and
 * `NOTHING_TO_DO` if there is neither a new statement nor a newer release.
 */
export async function checkForUpdates(
  node: Pick<Node, 'status'>,
  { clock, authority, pool, gossip }: Pick<ControlDeps, 'clock' | 'authority' | 'pool' | 'gossip'>
): Promise<UpdateCheckResult> {
  const before = authority.trustState
  if (!gossip.peers().some(({ ready }) => ready)) {
    throw new OtaError('NO_PEERS', 'no peer is connected', {
      hint: 'see the peers with: ota-node status'
    })
  }
  // Starting a search queries all peers at once. A search already in progress is left running.
  const isSearching = gossip.searchStep > 0
  gossip.search(true)
  const startMs = clock.steadyMs()
  for (let elapsedMs = 0; elapsedMs < maxWaitMs; elapsedMs = clock.steadyMs() - startMs) {
    if (elapsedMs >= minWaitMs && !peerAgreement(gossip, authority.trustState).includes(false))
      break
    await sleep(clock, pollMs)
  }
  if (!isSearching && isUpToDate(pool, clock.wallMs())) gossip.search(false)
  const { trustState } = authority
  const news = newlyAdmitted(before, trustState)
  const newest = findNewerRelease(trustState, await node.status())
  const agreement = peerAgreement(gossip, trustState)
  const asked = agreement.length
  const peersText = `${pluralize(asked, 'peer')} asked`
  if (news.length === 0 && newest === null) {
    throw new OtaError('NOTHING_TO_DO', `${peersText}, there is nothing new`)
  }
  const received =
    news.length === 0 ? 'no new statements' : `${pluralize(news.length, 'statement')} received`
  const next = newest === null ? 'no newer release' : `newest release ${toShortZ32(newest)}`
  return {
    asked,
    agree: agreement.filter(Boolean).length,
    news,
    newest: newest && toZ32(newest),
    message: `${peersText}: ${received}, ${next}`
  }
}

/** Whether the node has no reason of its own to keep searching. */
function isUpToDate(pool: ControlDeps['pool'], nowMs: number): boolean {
  const { state } = pool.freshness(nowMs)
  return (state === 'none' || state === 'fresh') && pool.claim(nowMs) === null
}

function newlyAdmitted(before: TrustState, after: TrustState): UpdateCheckResult['news'] {
  return [...after.held.values()].flatMap(({ parsed, status }) => {
    const previous = before.held.get(toHex(parsed.known.id))?.status.tag
    const isNew = status.tag === 'admitted' && previous !== 'admitted'
    const type = parsed.tag === 'other' ? `type ${parsed.known.body.type}` : parsed.tag
    return isNew ? [{ id: toZ32(parsed.known.id), type }] : []
  })
}

function findNewerRelease(
  trustState: TrustState,
  { channel, running }: Awaited<ReturnType<Node['status']>>
): Uint8Array | null {
  const [newest] = admittedReleases(trustState, channel)
  if (newest === undefined) return null
  if (running === null) return newest.id
  const own = findStoredRelease(trustState, fromZ32(running.release))?.body
  return compareToInstalled(newest.body, own ?? { ...running, channel }) > 0 ? newest.id : null
}

/** Creates the control socket handlers, which pass operator commands to the `Node`. */
export function createControlHandlers(
  node: Node,
  deps: ControlDeps,
  bundles: BundleService
): ControlApi {
  return {
    status: async () => {
      const relay = deps.gossip.relayAddress()
      const mirrors = deps.mirrors.views()
      const status = await node.status()
      const names = { running: node.runs(), next: status.next?.release ?? null }
      const { failures: all = [], ...machine } = await deps.machine(names)
      const failures = currentFailures(all, status)
      const behind = findNewerFleetRelease(deps, status.channel)
      const self = await deps.self()
      const measurements = await deps.traffic?.read()
      const isServiceFailing = machine.service?.health === 'bad'
      const why = await node.why(null)
      const hasOwnArguments = deps.hasOwnArguments ?? machine.ownArguments !== undefined
      const facts = { failures: all, isServiceFailing, hasOwnArguments, name: null }
      const report = buildFleetReport({ status, why, ...facts })
      const { authority, pool, clock } = deps
      const fleet = { trustState: authority.trustState, pool, nowMs: clock.wallMs() }
      const mistake = (await deps.configMistake?.()) ?? null
      const problems = ownProblems(status, report, { ...fleet, names: namesOf(deps) })
      return {
        ...status,
        ...audienceOf(deps),
        ...rolloutFields(node, deps, { ...status, problems }, report),
        problems: mistake === null ? problems : [...problems, mistakeProblem(mistake)],
        refusedReleases: refusedReleases([why, behind ? await node.why(behind.release) : why]),
        ...(mistake && { configMistake: mistake }),
        slot: await ownSlot(deps),
        cloned: deps.gossip.status?.hasClone === true,
        mirrors,
        relay,
        tcp: deps.gossip.tcpAddress?.() ?? null,
        tcpFailures: deps.gossip.tcpFailures?.() ?? [],
        hasTcpPeer: deps.gossip.hasTcpPeer?.(),
        reachesDht: deps.gossip.reachesDht?.(),
        whyNoPeers: deps.gossip.whyNoPeers?.() ?? null,
        behind,
        machine: await withWarnings(machine, deps),
        self,
        failures,
        measurements: measurements && withoutRoutes(measurements)
      }
    },
    why: async (release) => await explain(node, deps, release),
    onEvent: (fn) => node.onEvent(fn),
    trust: async () => await dumpTrust(deps),
    command: async (command, args) => {
      if (command === 'check') return await checkForUpdates(node, deps)
      if (command === 'quit') return await quit(deps, args)
      if (command === 'restart' && deps.restart !== undefined)
        return await restartApp(node, deps.restart, args)
      if (command === 'stop-run' && deps.stopRuns !== undefined)
        return { message: await deps.stopRuns(args['process'] ?? '') }
      if (command === 'versions') return fleetView(deps)
      if (command === 'import') return await bundles.importBundle(args)
      if (command === 'export') return await bundles.exportBundle(args)
      const handler = Object.hasOwn(handlers, command) ? handlers[command] : undefined
      if (handler === undefined) throw new OtaError('USAGE', `unknown daemon command "${command}"`)
      // The caller may be the hook, and the node waits for that before it rolls back.
      if (command === 'rollback' && deps.isHookRunning?.() === true)
        return { ...(await handler(node, args)), isHookRunning: true }
      return await handler(node, args)
    }
  }
}

function audienceOf({ authority }: ControlDeps): { readonly isPublic?: true } {
  const trust = authority.trustState.trust?.body
  return trust === undefined || isPrivate(trust) ? {} : { isPublic: true }
}

async function withWarnings(machine: DeploymentView, deps: ControlDeps): Promise<DeploymentView> {
  const kills = deps.kills?.() ?? []
  const ignored = (await deps.configWarnings?.()) ?? []
  const now = { nowMs: deps.clock.wallMs(), stopTimeoutMs: deps.stopTimeoutMs }
  const warnings = [...killWarnings(kills, now), ...ignored, ...(machine.warnings ?? [])]
  return {
    ...machine,
    ...(kills.length > 0 && { kills }),
    ...(warnings.length > 0 && { warnings })
  }
}

/** The running release is compared with its predecessor, and any other with the running one. */
async function detailsOf(
  node: Node,
  deps: ControlDeps,
  release: string
): Promise<ReleaseDetails | null> {
  const { running, previous } = await node.status()
  const since = running?.release === release ? previous : running
  return (await deps.details?.(release, since?.release ?? null)) ?? null
}

/** The answer to `why`, with the failures that belong to it. */
async function explain(
  node: Node,
  deps: ControlDeps,
  release: string | null
): ReturnType<ControlApi['why']> {
  const view = withNames(await node.why(release), deps)
  const running = node.runs()
  const machine = await deps.machine({ running, next: view.release })
  const { shadow, refusedVariables, checkFailures, finding, failures: all = [] } = machine
  const current = release ? [] : currentFailures(all, await node.status())
  const failures = all.filter((entry) => entry.release === view.release || current.includes(entry))
  const params = await deps.params(view.release, running)
  const details = release && view.release ? await detailsOf(node, deps, view.release) : null
  return {
    ...view,
    ...audienceOf(deps),
    ...(details && { details }),
    params,
    shadow,
    inconclusiveShadow: machine.inconclusiveShadow ?? null,
    failures,
    ...(finding?.release === (view.release ?? running) && { finding }),
    ...(!release && refusedVariables && { refusedVariables }),
    ...(checkFailures && { checkFailures })
  }
}

/** By short key. */
function namesOf({ gossip }: ControlDeps): ReadonlyMap<string, string> {
  const known = gossip.names?.list() ?? []
  return new Map(known.map(({ key, report }) => [toShortZ32(key), report.name]))
}

/** A member reports at least every ten minutes. */
const reportAgeMaxMs = 15 * MINUTE

/** What the reports of the other members add to this node's view of the rollout. */
function rolloutFields(
  { rolloutView: view, pace }: Node,
  { gossip, pool, clock, authority: { trustState } }: ControlDeps,
  status: Omit<NodeStatus, 'slot'>,
  own: StatusReport
): Pick<NodeStatus, 'isSwitchPlanned' | 'outlook'> {
  const { rollout } = status
  if (rollout === null) return {}
  const members = (gossip.names?.list() ?? []).filter(
    ({ key, ageMs }) => ageMs < reportAgeMaxMs && pool.memberOf(key) !== null
  )
  const planned = members.some(
    ({ report }) => report.faults?.plannedSwitch?.release === rollout.release
  ) && { isSwitchPlanned: true as const }
  const sources = { trustState, view, members, report: { ...own, pace }, nowMs: clock.wallMs() }
  const outlook = ownOutlook({ ...status, ...planned }, sources)
  return { ...planned, ...(outlook && { outlook }) }
}

function withNames(view: WhyView, deps: ControlDeps): WhyView {
  const names = namesOf(deps)
  const conditions = view.conditions.map((one) => ({ ...one, text: nameNodes(one.text, names) }))
  return { ...view, sentence: nameNodes(view.sentence, names), conditions }
}

/** Failures of the running release, the next one, and the quarantined one that failed last. */
function currentFailures(all: readonly Failure[], status: StatusView): readonly Failure[] {
  const { running, next, quarantine } = status
  const last = all.findLast(({ release }) => quarantine.some((entry) => entry.release === release))
  return all.filter(({ release }) =>
    [running, next, last].some((entry) => entry?.release === release)
  )
}

async function ownSlot(deps: ControlDeps): Promise<SlotView | null> {
  const { identity, authority, pool, clock } = deps
  const inviteFiles = (await deps.inviteFiles?.()) ?? []
  const { trustState } = authority
  const view = inviteSlotStatus(identity, { trustState, pool }, clock.wallMs())
  return view !== null && inviteFiles.length > 0 ? { ...view, inviteFiles } : view
}

async function dumpTrust({ authority, pool, store, clock }: ControlDeps): Promise<object> {
  const { createTrustDump } = await import('../trust-dump/create-dump.ts')
  return createTrustDump({
    source: 'daemon',
    trustState: authority.trustState,
    height: (channel) => authority.height(channel),
    pool,
    feeds: store.feeds(),
    nowMs: clock.wallMs()
  })
}

type Args = Readonly<Record<string, string>>

/** The answer to an operator's command, with the fields that apply to that command. */
export type CommandAnswer = {
  readonly message: string
  readonly release?: string | null
  /** False if the state was already so. */
  readonly changed?: boolean
  /** `hold`: when it ends by itself. */
  readonly untilMs?: number | null
  readonly choice?: string
  readonly labels?: Readonly<Record<string, string>>
  /** `apply`: what the release still waits for. */
  readonly waits?: string | null
  /** `rollback`: the two releases, and the generation of the state that keeps newer data. */
  readonly from?: string
  readonly to?: string
  readonly leaves?: string | null
  readonly needsRestore?: true
  readonly isHookRunning?: true
}

/** Handlers by command name, which is part of the protocol. */
const handlers: Readonly<Record<string, (node: Node, args: Args) => Promise<CommandAnswer>>> = {
  hold,
  unhold: async (node) => {
    const changed = await node.unhold()
    const state = changed ? 'accepts new releases again' : 'already accepts new releases'
    return { changed, message: `this node ${state}` }
  },
  pin: async (node, args) => {
    const { release, changed } = await node.pin(args['release'] ?? '')
    return { release, changed, message: `pinned to ${shortId(release)}` }
  },
  unpin: async (node) => {
    const { changed } = await node.pin(null)
    return { changed, message: changed ? 'pin removed' : 'nothing was pinned' }
  },
  skip: async (node, args) => {
    const { release, changed } = await node.skip(args['release'] ?? '', true)
    return { release, changed, message: `${shortId(release)} will be skipped on this node` }
  },
  unskip: async (node, args) => {
    const { release, changed } = await node.skip(args['release'] ?? '', false)
    const done = changed ? 'is no longer skipped' : 'was not skipped'
    return { release, changed, message: `${shortId(release)} ${done}` }
  },
  vote: async (node, args) => {
    const choice = parseChoice(args['choice'] ?? '')
    const { release, changed } = await node.vote(
      args['release'] ?? '',
      choice,
      args['reason'] ?? ''
    )
    const verb = changed ? 'votes' : 'has voted'
    const message = `this node ${verb} ${choice} on ${shortId(release)}`
    return { release, choice, changed, message }
  },
  rollback: async (node, args) => {
    const force = args['force'] === 'yes'
    const acceptLoss = args['accept-loss'] === 'yes'
    const options = { to: args['to'] ?? null, acceptLoss, force }
    const { hadGoneBack, ...result } = await node.rollback(options)
    const { from, to, leaves, needsRestore } = result
    if (hadGoneBack) {
      const message = `the node had already gone back to ${shortId(to)}, and stays on it; it will not try ${shortId(from)} again`
      return { ...result, message }
    }
    const kept = leaves === null ? '' : `; newer data is kept in generation ${leaves}`
    const suffix = needsRestore
      ? `; that version cannot read the data, so stop the node and restore the data from a backup now`
      : kept
    return { ...result, message: `rolling back from ${shortId(from)} to ${shortId(to)}${suffix}` }
  },
  keep: async (node) => {
    const release = await node.keep()
    return { release, message: `staying on ${shortId(release)}` }
  },
  gc: async (node) => {
    const release = await node.forget()
    const message = `removing ${shortId(release)}; you can no longer roll back to it`
    return { release, message }
  },
  'quarantine clear': async (node, args) => {
    const release = await node.clear(args['release'] ?? '')
    const detail = 'it starts as soon as all other conditions are met'
    return { release, message: `${shortId(release)} is out of quarantine: ${detail}` }
  },
  label: async (node, args) => {
    const labels = await node.label(parseLabels(args['labels'] ?? ''))
    return { labels, message: formatLabels(labels) }
  },
  apply
}

async function restartApp(
  node: Node,
  restart: () => Promise<string | null>,
  args: Args
): Promise<object> {
  const serving = 'a fresh process of the app is serving'
  if (node.runs() === null && (await node.restartLateInstall())) return { message: serving }
  const done = args['force'] === 'yes' ? node.overridingGuard(node.runs(), restart) : restart()
  return { message: (await done) ?? serving }
}

async function quit(deps: ControlDeps, args: Args): Promise<object> {
  const pid = await deps.quit({ keep: args['keep-app'] === 'yes' })
  if (pid === null) return { pid, message: 'stopping the app, daemon and launcher' }
  const until = 'until the next ota-node run restarts it'
  return { pid, message: `stopping the node; the app keeps running as process ${pid} ${until}` }
}

async function hold(node: Node, args: Args): Promise<CommandAnswer> {
  const untilMs = args['until'] === undefined ? null : Number(args['until'])
  // oxlint-disable-next-line messages/no-matching -- These are the operator's words.
  const reason = (args['reason'] ?? '').slice(0, maxReasonLength)
  const changed = await node.hold({ untilMs, reason })
  const until = untilMs === null ? '' : ` until ${formatTime(untilMs)}`
  const message = changed ? `this node is on hold${until}` : 'this node is already on hold'
  return { changed, untilMs, message }
}

async function apply(node: Node, args: Args): Promise<CommandAnswer> {
  const options = {
    now: args['now'] === 'yes',
    skipWindow: args['skip-window'] === 'yes',
    force: args['force'] === 'yes'
  }
  const { release, waits } = await node.apply(args['release'] ?? '', options)
  const start = options.now
    ? `${waits === null ? 'starts now,' : 'will start'} ahead of its turn; its result counts only if no member is left to take a turn`
    : 'starts here when its turn comes'
  const suffix = waits === null ? '' : `; still waiting: ${waits}`
  return { release, waits, message: `${shortId(release)} ${start}${suffix}` }
}

function formatLabels(labels: Readonly<Record<string, string>>): string {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}=${value}`)
  return pairs.length === 0 ? 'no labels' : pairs.join(' ')
}

function shortId(name: string | null): string {
  return name === null ? 'none' : toShortZ32(fromZ32(name))
}
