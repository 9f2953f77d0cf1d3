/** Finds the servers that a change of variables concerns, and waits for their verdict. */
import { equal } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { escapeText, listFirst, pluralize } from '../../../core/base/format-text.ts'
import { sleep } from '../../../core/base/sleep.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import type { TrialReport } from '../../../core/evidence/change-trials.ts'
import { describeVariables } from '../../../core/problems/fault-text.ts'
import { variablesSince } from '../../../core/records/authority/variables.ts'
import { toShortZ32, toZ32 } from '../../../core/trust/z32.ts'
import {
  currentNames,
  judgedChanges,
  type FleetView,
  type JudgedChange
} from '../../../core/variables/current.ts'
import { isNewEnough } from '../../../publisher/fleet/node-versions.ts'
import type { Observation } from '../../../publisher/fleet/with-observer.ts'
import type { PublisherHome } from '../../../publisher/trust-store.ts'
import {
  changeProgress,
  type ChangeProgress,
  type Server
} from '../../../publisher/variables/change-result.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'

const waitMs = 10 * MINUTE
const shownMax = 8
const causes: Readonly<Record<TrialReport['cause'], string>> = {
  start: 'the app did not start or take over',
  health: 'the app exited or became unhealthy',
  errors: 'the app failed more requests',
  fleet: 'it has failed before',
  none: 'it failed'
}

export interface ChannelServers {
  readonly current: readonly Server[]
  /** The names of those that are too old for variables, and of those that did not answer. */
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

export function channelServers(
  { authority }: PublisherHome,
  { observer, peer }: Observation,
  channel: string
): ChannelServers {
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
  const current = online.filter(({ report }) =>
    isNewEnough(authority.trustState, report, variablesSince)
  )
  return {
    current,
    older: online.filter((server) => !current.includes(server)).map(({ name }) => name),
    offline: rows.filter(({ state }) => state === 'offline').map(({ name }) => escapeText(name))
  }
}

/** Throws `HEALTH_FAILED` if the app fails with the change, and `TIMEOUT` without a verdict. */
export async function followChange(
  context: CommandContext,
  home: PublisherHome,
  observation: Observation,
  { id, channel }: { readonly id: Uint8Array; readonly channel: string }
): Promise<CommandResult> {
  const { out, signal, timeoutMs } = context
  const { clock } = home.publisher
  const endMs = clock.steadyMs() + (timeoutMs ?? waitMs)
  await observation.sync('nodes')
  for (let said = ''; ; await sleep(clock, SECOND / 2, signal)) {
    signal.throwIfAborted()
    const changes = judgedChanges(fleetView(home, observation), channel)
    const own = changes.find(({ known }) => equal(known.id, id))
    if (own === undefined)
      throw new OtaError('EQUIVOCATION', 'later changes have displaced this one', {
        hint: 'repeat it'
      })
    const servers = channelServers(home, observation, channel)
    const reports = observation.peer.pool.trials.reports(own.known)
    const progress = changeProgress(id, own.verdict, reports, servers.current)
    const isLate = clock.steadyMs() >= endMs
    if (progress.state === 'failed' || (progress.state === 'reverting' && isLate))
      throw failure(observation, reports, progress)
    if (progress.state !== 'waiting' && progress.state !== 'reverting') {
      warnOfRivals(context, own, changes)
      return conclude(context, progress, servers)
    }
    const text = progressText(progress, servers)
    if (isLate) {
      throw new OtaError('TIMEOUT', `the change has no result yet: ${text}`, {
        hint: 'the servers go on without this command; see: ota-publish env ls'
      })
    }
    if (text !== said) out.note((said = text))
  }
}

function progressText(
  { state, applied, trying }: ChangeProgress,
  { current }: ChannelServers
): string {
  if (state === 'reverting')
    return 'the app fails with the change; servers are returning to the previous values'
  if (current.length === 0) return `no server with ${variablesSince} or newer is running the app`
  const now = trying.length === 0 ? '' : `; ${listFirst(trying, shownMax)} trying it`
  return `${applied.length} of ${pluralize(current.length, 'server')} have the change${now}`
}

function failure(
  { peer }: Observation,
  reports: readonly TrialReport[],
  { applied }: ChangeProgress
): OtaError {
  const failed = reports.filter(({ result }) => result === 'failed')
  const nameOf = (key: Uint8Array): string =>
    escapeText(peer.gossip?.names.nameOf(key) ?? toShortZ32(key))
  const where = failed.map(({ key, cause }) => `on ${nameOf(key)}, ${causes[cause]}`).join('; ')
  const kept =
    applied.length === 0
      ? 'every server has the previous values'
      : `${applied.join(', ')} could not go back yet`
  const node = failed[0] === undefined ? '' : toShortZ32(failed[0].key)
  return new OtaError('HEALTH_FAILED', `the change failed: ${where || causes.fleet}`, {
    hint: `${kept}; for the app's output, run: ota-publish logs ${node}`.trimEnd()
  })
}

function conclude(
  { out }: CommandContext,
  progress: ChangeProgress,
  { offline, older }: ChannelServers
): CommandResult {
  const { state, applied, stuck } = progress
  const data = { state, applied, stuck, offline, older }
  if (state === 'partly-applied') {
    const reasons = stuck.map(
      ({ name, state: why }) => `${name}: ${escapeText(describeVariables(why))}`
    )
    throw new OtaError(
      'HEALTH_FAILED',
      `${pluralize(stuck.length, 'server')} did not take the change; ${listFirst(reasons, shownMax)}`,
      {
        hint: 'see: ota-publish status'
      }
    )
  }
  if (state === 'overridden')
    out.warn("no app has changed: every server's own settings override these names")
  if (offline.length > 0)
    out.note(`offline, and will take it on their return: ${listFirst(offline, shownMax)}`)
  return out.conclude(
    'env',
    data,
    state === 'applied' ? `applied on ${pluralize(applied.length, 'server')}` : []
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
