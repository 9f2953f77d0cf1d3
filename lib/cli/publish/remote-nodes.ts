/** Opens a signer's key and finds the nodes for a command that sends them requests. */
import { orNull, OtaError } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'
import type { RemoteRequest } from '../../core/records/frames/remote.ts'
import { maySend, remoteRoles } from '../../core/trust/queries/remote-permission.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { findNode } from '../../publisher/members/find-node.ts'
import type { NodeList, NodeRow } from '../../publisher/fleet/types.ts'
import { withObserver } from '../../publisher/fleet/with-observer.ts'
import { requireKeys, wipeKey } from '../../publisher/keys/key-store.ts'
import { readerPairOf } from '../../publisher/keys/reader-key.ts'
import type { RemoteLink } from '../../publisher/remote/remote-session.ts'
import type { CommandContext } from '../shared/program.ts'
import { openHome, syncOpenHome } from './home.ts'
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
  if (authority.trustState.trust === null)
    await syncOpenHome(context, home, { subject: 'statements', isOnline: true })
  const trust = currentTrust(authority.trustState).body
  const keys = await requireKeys(publisher, flags.text('key'))
  const eligible = keys.filter(({ key }) => maySend(trust, { action, signer: key }))
  const info =
    eligible.find(({ isExternal }) => isExternal === flags.has('sign-with')) ?? eligible[0]
  if (info === undefined)
    throw new OtaError(
      'BAD_KEY',
      `this needs a key with the role ${remoteRoles[action].join(' or ')}`,
      { hint: 'see: ota-publish trust show' }
    )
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
        const named = [...new Set(args.map((text) => selectNode(list, text, authority.trustState)))]
        const isMeant = ({ kind, state, channel, member }: NodeRow): boolean =>
          kind === 'daemon' &&
          state !== 'offline' &&
          (member || !networkRules(peer.pool).knowsMembers) &&
          channel === (flags.text('channel') ?? channel)
        const nodes = (): readonly NodeRow[] =>
          named.length > 0 ? named : observer.nodes.read().nodes.filter(isMeant)
        if (nodes().length === 0)
          throw new OtaError('NO_PEERS', 'no server is online', { hint: 'see: ota-publish nodes' })
        const link = { ...publisher, network: authority.trustState.network, peer, key }
        return await work({ link, nodes, trustState: () => authority.trustState })
      }
    )
  } finally {
    wipeKey(key)
  }
}

export function selectNode({ nodes }: NodeList, text: string, trustState: TrustState): NodeRow {
  const find = (rows: readonly NodeRow[]): string | undefined => {
    const unseen = { slots: [], seenMs: 0 }
    const known = rows.map(({ key, name }) => ({ ...unseen, key, names: [{ name, seenMs: 0 }] }))
    return findNode(known, text, trustState)?.key
  }
  // A replaced machine stays listed for a week, often under the same name.
  const key = find(nodes.filter(({ state }) => state !== 'offline')) ?? find(nodes)
  const node = nodes.find((row) => row.key === key)
  if (node !== undefined) return node
  throw new OtaError('USAGE', `no node "${escapeText(text)}" is known`, {
    hint: 'give a name or key that "ota-publish nodes" shows'
  })
}
