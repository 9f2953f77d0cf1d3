import { OtaError } from '../../../core/base/errors.ts'
import { isRevoked } from '../../../publisher/fleet/find-node.ts'
import { readKnownNodes } from '../../../publisher/fleet/known-nodes.ts'
import { inviteDetail } from '../../../publisher/fleet/node-rows.ts'
import type { NodeRow } from '../../../publisher/fleet/types.ts'
import { withObserver } from '../../../publisher/fleet/with-observer.ts'
import { ownsFeed } from '../../../publisher/network/local-feeds.ts'
import { requireAuthority } from '../../../publisher/trust-store.ts'
import { isPrivate } from '../../../core/records/authority/privacy.ts'
import { nodeStates } from '../../../core/records/status-report.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { createPublisherContext } from '../io.ts'
import { readNetworkOptions } from '../network-options.ts'
import { countLine, coverageLine, nodeTable } from '../output/nodes.ts'

/** `nodes`: asks every node for its status. Fails with `NO_PEERS` if there is nobody to ask. */
export async function nodes(context: CommandContext): Promise<CommandResult> {
  const { out } = context
  const matches = readFilter(context)
  const publisher = createPublisherContext(context)
  const authority = await requireAuthority(publisher)
  const network = await readNetworkOptions(context, publisher)
  const list = await withObserver(context, { publisher, authority, network }, async (view) => {
    await view.sync('nodes')
    return view.observer.nodes.read()
  })
  context.signal.throwIfAborted()
  if (list.peers === 0) {
    throw new OtaError('NO_PEERS', 'the state of the nodes is unknown: no peer answered', {
      hint: 'check --peers and --bootstrap, or wait longer with --timeout'
    })
  }
  const known = await readKnownNodes(publisher)
  const revoked = new Set(
    known.filter((node) => isRevoked(node, authority.trustState)).map(({ key }) => key)
  )
  // Older nodes report a release that they cannot decrypt as incompatible.
  const shown = list.nodes
    .filter(matches)
    .map((node) =>
      !node.member && revoked.has(node.key) ? { ...node, detail: revokedDetail(node) } : node
    )
  const data = { ...list, nodes: shown }
  const table = nodeTable(shown, out.options.long)
  out.result('nodes', data, [...table, countLine(list, shown), coverageLine(list)])
  const { trustState } = authority
  const hidesNames = trustState.trust !== null && isPrivate(trustState.trust.body)
  if (hidesNames && network.identity === null && !(await ownsFeed(publisher, trustState))) {
    out.note('this private network shows names and labels only to members: pass --invite FILE once')
  }
  return { data }
}

function revokedDetail({ detail }: NodeRow): string {
  return detail.includes(inviteDetail) ? `revoked; ${inviteDetail}` : 'revoked'
}

function readFilter({ flags }: CommandContext): (node: NodeRow) => boolean {
  const state = flags.choice('state', [...nodeStates, 'offline', 'unknown'])
  const channel = flags.text('channel')
  const labels = flags.list('label').map((text) => {
    const [, name, value] = /^([^=]+)=(.*)$/.exec(text) ?? []
    if (name === undefined) throw new OtaError('USAGE', `--label must be NAME=VALUE, got "${text}"`)
    return { name, value }
  })
  return (node) =>
    (state === null || node.state === state) &&
    (channel === null || node.channel === channel) &&
    labels.every(({ name, value }) => node.labels[name] === value)
}
