/** Finds the servers that a change of variables concerns, and waits for their verdict. */
import { equal } from '../../../core/base/bytes.ts'
import { attempt, isOtaError, OtaError } from '../../../core/base/errors.ts'
import { escapeText, listFirst, pluralize } from '../../../core/base/format-text.ts'
import { sleep } from '../../../core/base/sleep.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import type { TrialReport } from '../../../core/evidence/change-trials.ts'
import { describeVariables } from '../../../core/problems/wording.ts'
import { normaliseEntries } from '../../../core/records/authority/signature-entries.ts'
import { encodeStatement, type Entry } from '../../../core/records/authority/statement.ts'
import type { StatusReport } from '../../../core/records/status-report.ts'
import type { BoxPair } from '../../../core/trust/private/box.ts'
import { openValues } from '../../../core/trust/private/variable-values.ts'
import { changeRef } from '../../../core/trust/state/variable-changes.ts'
import { toShortZ32, toZ32 } from '../../../core/trust/z32.ts'
import {
  currentNames,
  judgedChanges,
  type FleetView,
  type JudgedChange
} from '../../../core/variables/current.ts'
import type { Verdict } from '../../../core/variables/verdict.ts'
import type { Draft } from '../../../publisher/drafts/request.ts'
import { isSupported } from '../../../publisher/members/reported-version.ts'
import type { Observation } from '../../../publisher/fleet/with-observer.ts'
import type { PublisherHome } from '../../../publisher/trust-store.ts'
import {
  changeProgress,
  hasChange,
  lostNames,
  type ChangeProgress,
  type Server
} from '../../../publisher/variables/change-result.ts'
import { draftConfirmation } from '../../../publisher/variables/draft-confirmation.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { failureCause } from '../output/failures.ts'
import { failurePrinter } from '../release/first-failure.ts'

const waitMs = 10 * MINUTE
const pollMs = SECOND / 2
/** How long the servers may take to receive a signed verdict. */
const deliveryMs = MINUTE
const shownMax = 8
const overriddenText = "no app has changed: every node's own settings override these names"
const causes: Readonly<Record<TrialReport['cause'], string>> = {
  start: 'the app exited or failed its probe at the handover',
  health: 'the app exited or became unhealthy',
  errors: 'the app measured worse with it',
  fleet: 'it has failed before',
  none: 'it failed'
}

interface ReportingServer extends Server {
  readonly report: StatusReport
}

export interface ChannelServers {
  readonly current: readonly ReportingServer[]
  /** The names of those that are no longer supported, and of those that did not answer. */
  readonly older: readonly string[]
  readonly offline: readonly string[]
}

export function fleetView(
  { publisher, authority }: PublisherHome,
  { peer }: Pick<Observation, 'peer'>
): FleetView {
  return {
    trustState: authority.trustState,
    trials: peer.pool.trials,
    nowMs: publisher.clock.wallMs()
  }
}

export function channelServers({ observer, peer }: Observation, channel: string): ChannelServers {
  const statuses = new Map(peer.gossip?.names.list().map((status) => [toZ32(status.key), status]))
  const rows = observer.nodes
    .read()
    .nodes.filter(
      (row) =>
        row.channel === channel && row.member && row.kind !== 'library' && row.release !== null
    )
  const online = rows.flatMap(({ key, name, state }) => {
    const status = state === 'offline' ? undefined : statuses.get(key)
    return status === undefined
      ? []
      : [{ key: status.key, name: escapeText(name), report: status.report }]
  })
  return {
    current: online,
    older: online.filter(({ report }) => !isSupported(report)).map(({ name }) => name),
    offline: rows.filter(({ state }) => state === 'offline').map(({ name }) => escapeText(name))
  }
}

export interface FollowedChange {
  readonly id: Uint8Array
  readonly channel: string
  readonly reader: BoxPair
  /** Signs with the keys that signed the change. */
  readonly sign: (draft: Draft) => Promise<readonly Entry[]>
}

interface Following extends FollowedChange {
  readonly context: CommandContext
  readonly home: PublisherHome
  readonly observation: Observation
}

/**
 * Waits for the verdict and signs it, which makes it final. Throws `HEALTH_FAILED` if a server lacks
 * the values, `EQUIVOCATION` if another change has won, and `TIMEOUT` without a verdict.
 */
export async function followChange(
  context: CommandContext,
  home: PublisherHome,
  observation: Observation,
  change: FollowedChange
): Promise<CommandResult> {
  const { out, signal, timeoutMs } = context
  const { clock } = home.publisher
  const following = { ...change, context, home, observation }
  let endMs = clock.steadyMs() + (timeoutMs ?? waitMs)
  const extendedMs = timeoutMs === null ? endMs + waitMs : endMs
  await observation.sync('nodes')
  for (let said = ''; ; await sleep(clock, pollMs, signal)) {
    signal.throwIfAborted()
    const { own, changes, servers, reports, progress } = look(following)
    const question = questionText(servers)
    if (question !== null) endMs = extendedMs
    const isLate = clock.steadyMs() >= endMs
    if (progress.state === 'failed' || (progress.state === 'reverting' && isLate)) {
      await confirm(following, 'failed')
      throw failure(observation, reports, progress, await showFailure(following, reports))
    }
    if (progress.state !== 'waiting' && progress.state !== 'reverting') {
      refuseLacking(progress)
      if (progress.state === 'applied') await confirm(following, 'passed')
      warnOfRivals(context, own, changes)
      return conclude(context, progress, servers)
    }
    const text = question ?? progressText(progress, servers)
    if (isLate) {
      throw new OtaError('TIMEOUT', `the change has no result yet: ${text}`, {
        hint: 'the nodes go on without this command; see: ota-publish env ls'
      })
    }
    // The figures of a question change with each comparison.
    const topic = question === null ? text : 'question'
    if (topic !== said) out.note(text)
    said = topic
  }
}

/** Throws `EQUIVOCATION` if the servers will not have the change's values, because of another. */
function look({ id, channel, reader, home, observation }: Following) {
  const fleet = fleetView(home, observation)
  const changes = judgedChanges(fleet, channel)
  const own = changes.find(({ known }) => equal(known.id, id))
  if (own === undefined)
    throw new OtaError('EQUIVOCATION', 'later changes have displaced this one', {
      hint: 'repeat it'
    })
  const lost = lostNames(changes, own, (body) => openValues(fleet.trustState, body, reader))
  if (lost.length > 0) {
    throw new OtaError('EQUIVOCATION', `another change has set ${lost.join(', ')} meanwhile`, {
      hint: 'the nodes get the values of that change; to replace them, repeat this command'
    })
  }
  const servers = channelServers(observation, channel)
  const reports = observation.peer.pool.trials.reports(own.known)
  const progress = changeProgress(id, own.verdict, reports, servers.current)
  return { own, changes, servers, reports, progress }
}

/** Publishes the verdict, and waits until the servers hold it. They keep their values even without it. */
async function confirm(following: Following, verdict: Verdict): Promise<void> {
  const { id, channel, sign, context, home, observation } = following
  const { clock } = home.publisher
  const fleet = fleetView(home, observation)
  const draft = draftConfirmation(fleet, channel, new Map([[changeRef({ id }), verdict]]))
  const entries = await attempt(() => sign(draft))
  const unsafe = 'a node that returns within ten minutes can still overturn it'
  if (isOtaError(entries))
    return context.out.warn(`the verdict is not signed, so ${unsafe}: ${entries.message}`)
  const bytes = encodeStatement({ ...draft.statement, entries: normaliseEntries(entries) })
  await home.authority.intake(bytes, 'commit')
  const endMs = clock.steadyMs() + deliveryMs
  for (;;) {
    await sleep(clock, pollMs, context.signal)
    context.signal.throwIfAborted()
    const { servers, progress } = look(following)
    const isHeld = servers.current.every((server) => hasChange(server, draft.id))
    const isOver = clock.steadyMs() >= endMs
    if (verdict === 'failed' ? isHeld || isOver : isHeld && progress.state === 'applied') return
    if (!isOver) continue
    refuseLacking(progress)
    if (isHeld && progress.state === 'waiting') return
    throw new OtaError('TIMEOUT', 'the change has passed, but not every node has confirmed that', {
      hint: 'keep the previous values valid until "ota-publish status" lists no problem'
    })
  }
}

/** Null unless a node asks whether an effect of the change is intended. */
function questionText({ current }: ChannelServers): string | null {
  const asking = current.find(({ report }) => report.faults?.finding?.state === 'variables')
  if (asking === undefined) return null
  const found = escapeText(asking.report.faults?.finding?.text ?? '')
  return `on ${asking.name}, ${found}; to keep the change, repeat this command with --force`
}

function progressText(
  { state, applied, trying }: Pick<ChangeProgress, 'state' | 'applied' | 'trying'>,
  { current }: Pick<ChannelServers, 'current'>
): string {
  if (state === 'reverting')
    return 'the app fails with the change; nodes are returning to the previous values'
  // The reports and memberships of nodes can arrive seconds after the connection.
  if (current.length === 0) return 'waiting for a node that runs the app to answer'
  const now = trying.length === 0 ? '' : `; ${listFirst(trying, shownMax)} trying it`
  return `${applied.length} of ${pluralize(current.length, 'node')} have the change${now}`
}

/** Prints the app's last lines on the first server where it failed with the change, and returns that failure. */
async function showFailure(
  { context, observation, reader }: Following,
  reports: readonly TrialReport[]
) {
  const keys = reports
    .filter(({ result, cause }) => result === 'failed' && cause !== 'fleet')
    .map(({ key }) => toZ32(key))
  const print = failurePrinter(
    context,
    observation.session,
    reader,
    ({ source }) => source === 'variables'
  )
  return await print(
    observation.observer.nodes.read().nodes.filter(({ key }) => keys.includes(key))
  )
}

function failure(
  { peer }: Observation,
  reports: readonly TrialReport[],
  { applied }: ChangeProgress,
  shown: Awaited<ReturnType<typeof showFailure>>
): OtaError {
  const failed = reports.filter(({ result }) => result === 'failed')
  const nameOf = (key: Uint8Array): string =>
    escapeText(peer.gossip?.names.nameOf(key) ?? toShortZ32(key))
  const causeOn = ({ key, cause }: TrialReport): string =>
    cause === 'errors' && shown?.key === toZ32(key) ? failureCause(shown) : causes[cause]
  const where = failed.map((one) => `on ${nameOf(one.key)}, ${causeOn(one)}`).join('; ')
  const kept =
    applied.length === 0
      ? 'every node has the previous values'
      : `${applied.join(', ')} could not go back yet`
  const force = failed.some(({ cause }) => cause === 'errors')
    ? '; if that is expected, repeat this command with --force'
    : ''
  const retry = '; an outage looks the same, so after one, set the values again'
  const node = failed[0] === undefined ? '' : toShortZ32(failed[0].key)
  return new OtaError('HEALTH_FAILED', `the change failed: ${where || causes.fleet}`, {
    hint: `${kept}${retry}${force}; for the app's output, run: ota-publish logs ${node}`.trimEnd()
  })
}

function refuseLacking({ state, stuck }: ChangeProgress): void {
  if (state === 'overridden') {
    throw new OtaError('HEALTH_FAILED', overriddenText, {
      hint: "the change is published, and applies once you remove the names from a node's settings"
    })
  }
  if (state !== 'partly-applied') return
  const reasons = stuck.map(
    ({ name, state: why }) => `${name}: ${escapeText(describeVariables(why))}`
  )
  throw new OtaError(
    'HEALTH_FAILED',
    `${pluralize(stuck.length, 'node')} did not take the change; ${listFirst(reasons, shownMax)}`,
    { hint: 'see: ota-publish status' }
  )
}

function conclude(
  { out }: CommandContext,
  { state, applied, stuck, overriding }: ChangeProgress,
  { offline, older }: ChannelServers
): CommandResult {
  const warn = (names: readonly string[], text: string): void => {
    if (names.length > 0) out.warn(`${text}: ${listFirst(names, shownMax)}`)
  }
  if (state === 'overridden') out.warn(overriddenText)
  else warn(overriding, 'these nodes keep the values of their own settings')
  warn(offline, 'offline, and will take it on their return')
  return out.conclude(
    'env',
    { state, applied, stuck, offline, older, overriding },
    state === 'applied' ? `applied on ${pluralize(applied.length, 'node')}` : []
  )
}

function warnOfRivals(
  { out }: CommandContext,
  own: JudgedChange,
  changes: readonly JudgedChange[]
): void {
  const current = currentNames(changes)
  const lost = own.known.body.edits.filter(
    ({ name, action }) => current.get(name) !== (action === 'unset' ? undefined : own)
  )
  if (lost.length > 0)
    out.warn(`another change came later, and overrides ${lost.map(({ name }) => name).join(', ')}`)
}
