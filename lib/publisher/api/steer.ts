/** Implements `Publisher.status`, `widen`, `abort` and `rollback`. */
import { toText } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { isFleetFailing } from '../../core/rollout/analysis/checks/requests/failure-scopes.ts'
import { toLine } from '../../core/trust/z32-file.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import { encodeDraftRequest, type Draft } from '../drafts/request.ts'
import { takeSnapshot } from '../fleet/snapshot.ts'
import { withObserver } from '../fleet/with-observer.ts'
import { withSession } from '../network/peer-session.ts'
import { withChannel } from '../operations/channel-defaults.ts'
import { draftFleetControl, type ControlRequest } from '../operations/control.ts'
import { draftRelease } from '../operations/propose.ts'
import { planRollback } from '../operations/rollback.ts'
import { findBlockedRollout } from '../operations/settle-clash.ts'
import { findControlledRelease } from '../release/find-named.ts'
import { onlineNodes, syncFleet } from '../release/sync-fleet.ts'
import { abortWithoutRollback } from '../review/one-way.ts'
import { releaseSettings, sessionOptions, type Home } from './home.ts'
import type {
  AbortOptions,
  FleetStatus,
  ReleaseRequest,
  RollbackOptions,
  SigningRequest,
  WidenOptions
} from './types.ts'

export async function readStatus(home: Home): Promise<FleetStatus> {
  if (home.network === null) throw new OtaError('USAGE', 'status needs a network')
  const { operation } = home
  const options = await sessionOptions(home)
  return await withObserver(operation, options, async ({ observer, sync, session }) => {
    await sync('rollouts')
    operation.signal.throwIfAborted()
    const { peers, rollouts, problems } = takeSnapshot(observer, options.authority.trustState)
    if (peers === 0) {
      throw new OtaError('NO_PEERS', 'the state of the fleet is unknown: no peer answered', {
        hint: session.whyNoPeers ?? 'check network.peers and network.bootstrap'
      })
    }
    return {
      rollouts: rollouts.map(({ release: id, outlook, inService, ...rollout }) => {
        const { channel, label, state, summary, nodes, running, failures } = rollout
        return {
          id,
          channel,
          label,
          state,
          summary,
          nodes,
          running,
          failures,
          inService: inService?.release ?? null,
          needsPerson: outlook?.needsPerson === true,
          outlook: outlook?.text ?? null
        }
      }),
      problems: problems.map(({ kind, severity, node, text }) => ({
        kind,
        severity,
        node: node?.name ?? null,
        text
      }))
    }
  })
}

export async function widen(
  home: Home,
  name: string,
  { to, all = false, reason }: WidenOptions
): Promise<SigningRequest> {
  if (all && to !== undefined) throw new OtaError('USAGE', '"to" and "all" are mutually exclusive')
  if (to !== undefined && !(Number.isInteger(to) && to >= 1))
    throw new OtaError('USAGE', '"to" must be the number of a stage')
  const stage = all ? 'all' : to
  return await control(home, name, { action: 'widen', stage, reason: reason ?? null })
}

export async function abort(
  home: Home,
  name: string,
  { floor, reason }: AbortOptions
): Promise<SigningRequest> {
  return await control(home, name, { action: 'abort', floor, reason: reason ?? null })
}

async function control(home: Home, name: string, request: ControlRequest): Promise<SigningRequest> {
  const { operation } = home
  const { action } = request
  if (typeof name !== 'string')
    throw new OtaError('USAGE', `${action} needs a release's label or id`)
  const options = await sessionOptions(home)
  return await withObserver(operation, options, async ({ peer, sync, syncHome }) => {
    const need = { subject: 'releases', needsFleet: action === 'widen' } as const
    const result = options.network === null ? 'offline' : await syncHome(need, null)
    const askFleet = async (): Promise<void> => {
      if (result === 'synced') await sync('rollouts')
    }
    if (need.needsFleet) await askFleet()
    const view = { result, peer, askFleet } as const
    const release = await findControlledRelease(operation, options, view, { name, action })
    const found = { release, pool: peer.pool, statuses: peer.gossip?.names.list() ?? [] }
    const { draft, warning } = await draftFleetControl(options, found, request)
    if (warning !== null) operation.out.warn(warning)
    if (action === 'abort' && draft.body.tag === 'control') {
      const fleet = { ...found, trustState: options.authority.trustState }
      const stays = abortWithoutRollback(fleet, release, draft.body.control.floor)
      if (stays !== null) operation.out.warn(stays)
    }
    return toRequest(draft)
  })
}

export async function rollback(
  home: Home,
  { to, ...options }: RollbackOptions
): Promise<ReleaseRequest | null> {
  const { operation, publisher } = home
  const given = await withChannel(publisher, await releaseSettings(publisher, options))
  return await withSession(operation, await sessionOptions(home), async (session) => {
    await session.connect(null)
    await syncFleet(operation, session)
    const planned = await planRollback(operation, session, { settings: given, to: to ?? null })
    if (planned.tag !== 'due') {
      operation.out.note(planned.text)
      return null
    }
    const online = onlineNodes(session, given.channel)
    const content = await planned.prepare()
    const { draft, release } = await draftRelease(
      operation,
      publisher,
      session.authority.trustState,
      {
        ...planned.settings,
        ...content,
        counted: planned.count,
        defaultKind: 'code',
        blocked: findBlockedRollout(session, given.channel),
        isFleetFailing: isFleetFailing(online)
      }
    )
    const { channel, seq, label } = release
    return { ...toRequest(draft), channel, seq, label }
  })
}

export function toRequest(draft: Draft): SigningRequest {
  return { text: toText(toLine(encodeDraftRequest(draft))), id: toZ32(draft.id) }
}
