/** Opens a signer's key and finds the nodes for a command that sends them requests. */
import { orNull, OtaError } from '../../core/base/errors.ts'
import type { RemoteRequest } from '../../core/records/frames/remote.ts'
import { maySend, remoteRoles } from '../../core/trust/queries/release-permission.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { findServices } from '../../publisher/members/find-node.ts'
import type { NodeRow } from '../../publisher/fleet/types.ts'
import { withObserver } from '../../publisher/fleet/with-observer.ts'
import { readerPairOf, requireKeys, wipeKey } from '../../publisher/keys/key-store.ts'
import type { RemoteLink } from '../../publisher/remote/remote-session.ts'
import type { CommandContext } from '../shared/program.ts'
import { openHome, selectWithSync } from './home.ts'
import { online } from './network-options.ts'
import { requirePeers } from './output/nodes.ts'
import { openRoleKey } from './signing-helpers.ts'
import { currentTrust } from '../../publisher/drafts/control.ts'
import { networkRules } from '../../core/evidence/modes.ts'

export interface RemoteNodes {
  readonly link: RemoteLink
  /** Those that the arguments name, or else every server that is online. It follows the fleet. */
  readonly nodes: () => readonly NodeRow[]
  readonly trustState: () => TrustState
}

export async function withRemoteNodes<T>(
  context: CommandContext,
  action: RemoteRequest['action'],
  work: (remote: RemoteNodes) => Promise<T>
): Promise<T> {
  const { flags, args, signal } = context
  const home = await online(context, await openHome(context))
  const { publisher, authority } = home
  const info = await selectWithSync(context, home, async (known) => {
    const keys = await requireKeys(publisher, flags.text('key'))
    const eligible = keys.filter(({ key }) => maySend(known, { action, signer: key }))
    const found =
      eligible.find(({ isExternal }) => isExternal === flags.has('sign-with')) ?? eligible[0]
    if (found !== undefined) return found
    throw new OtaError(
      'BAD_KEY',
      `this needs a key with the role ${remoteRoles[action].join(' or ')}`,
      { hint: 'see: ota-publish trust show' }
    )
  })
  const trust = currentTrust(authority.trustState).body
  const key = await openRoleKey(context, publisher, info)
  try {
    const reader = await orNull(() => readerPairOf(trust, key))
    return await withObserver(
      { ...context, timeoutMs: null },
      home,
      async ({ observer, peer, session, sync }) => {
        if (reader !== null) peer.proveReader(reader)
        await sync('nodes')
        signal.throwIfAborted()
        const list = observer.nodes.read()
        requirePeers(list, 'nodes', session.whyNoPeers)
        const find = (text: string): readonly NodeRow[] =>
          findServices(list.nodes, { text, channel: flags.text('channel') }, authority.trustState)
        const named = [...new Set(args.flatMap(find))]
        const isMeant = ({ kind, state, channel, member }: NodeRow): boolean =>
          kind === 'daemon' &&
          state !== 'offline' &&
          (member || !networkRules(peer.pool).knowsMembers) &&
          channel === (flags.text('channel') ?? channel)
        const nodes = (): readonly NodeRow[] =>
          named.length > 0 ? named : observer.nodes.read().nodes.filter(isMeant)
        if (nodes().length === 0)
          throw new OtaError('NO_PEERS', 'no node is online', { hint: 'see: ota-publish nodes' })
        const link = { ...publisher, network: authority.trustState.network, peer, key }
        return await work({ link, nodes, trustState: () => authority.trustState })
      }
    )
  } finally {
    wipeKey(key)
  }
}
