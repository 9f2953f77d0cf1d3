import { OtaError } from '../../../core/base/errors.ts'
import type { NodeRow } from '../../../publisher/fleet/types.ts'
import { withObserver } from '../../../publisher/fleet/with-observer.ts'
import { listKeys } from '../../../publisher/keys/key-store.ts'
import { nodeStates } from '../../../core/records/status-report.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { countLine, coverageLine, nodeTable, requirePeers } from '../output/nodes.ts'
import { isPrivateNetwork } from '../../../publisher/private/usable-record.ts'
import { online } from '../network-options.ts'
import { openHome } from '../home.ts'

/** `nodes`: asks every node for its status. Fails with `NO_PEERS` if there is nobody to ask. */
export async function nodes(context: CommandContext): Promise<CommandResult> {
  const { out } = context
  const matches = readFilter(context)
  const home = await online(context, await openHome(context))
  const { publisher, authority, network } = home
  const list = await withObserver(context, home, async ({ observer, sync }) => {
    await sync('nodes')
    context.signal.throwIfAborted()
    const read = observer.nodes.read()
    requirePeers(read, 'nodes')
    return read
  })
  const shown = list.nodes.filter(matches)
  const data = { ...list, nodes: shown }
  const table = nodeTable(shown, out.options.long)
  out.result('nodes', data, [...table, countLine(list, shown), coverageLine(list)])
  const { trustState } = authority
  if (
    isPrivateNetwork(trustState) &&
    network.identity === null &&
    (await listKeys(publisher)).length === 0
  ) {
    out.note(
      'this private network shows names and labels only to members and signers: pass --invite FILE once'
    )
  }
  return { data }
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
