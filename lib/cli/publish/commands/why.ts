import { OtaError } from '../../../core/base/errors.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { SECOND } from '../../../core/base/units.ts'
import { currentTrust } from '../../../publisher/drafts/control.ts'
import { openFailures, requestFailures } from '../../../publisher/fleet/fetch-failures.ts'
import type { NodeRow } from '../../../publisher/fleet/types.ts'
import { withObserver } from '../../../publisher/fleet/with-observer.ts'
import { isPrivate } from '../../../core/records/authority/privacy.ts'
import { fromZ32 } from '../../../core/trust/z32.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { openReaderKey } from '../open-reader.ts'
import { failureData, failureLines } from '../output/failures.ts'
import { nodeTable, requirePeers } from '../output/nodes.ts'
import { online } from '../network-options.ts'
import { openHome } from '../home.ts'
import { selectNode } from '../remote-nodes.ts'

const answerMs = 10 * SECOND

/** `why`: shows a node's state, then asks it for its last failures and decrypts them. */
export async function why(context: CommandContext): Promise<CommandResult> {
  const { out, args, signal } = context
  const home = await online(context, await openHome(context))
  const { publisher, authority } = home
  const { clock } = publisher
  const trust = currentTrust(authority.trustState).body
  // A private network shows names only to a signer. Elsewhere the key may not be needed at all.
  const early = isPrivate(trust) ? await openReaderKey(context, publisher, trust) : null
  const { node, answer } = await withObserver(context, home, async ({ observer, peer, sync }) => {
    if (early !== null) peer.proveReader(early)
    await sync('nodes')
    signal.throwIfAborted()
    const list = observer.nodes.read()
    requirePeers(list, 'nodes')
    const row = selectNode(list, args[0] ?? '', authority.trustState)
    out.result('node', row, nodeTable([row], out.options.long))
    if (row.kind === 'library') throw refusal(row, 'the library does not record output')
    const query = { node: fromZ32(row.key), withinMs: context.timeoutMs ?? answerMs, signal }
    return { node: row, answer: await requestFailures(clock, peer, query) }
  })
  signal.throwIfAborted()
  if (answer === null) {
    throw new OtaError('TIMEOUT', `${escapeText(node.name)} did not send its failures`, {
      hint: 'it is offline, older than 0.6.0 or connected only through older nodes; try "ota-node why" on it'
    })
  }
  if (answer.sealed === null) {
    throw refusal(node, 'its operator can allow that with policy.shareFailures = "on"')
  }
  const reader = early ?? (await openReaderKey(context, publisher, trust))
  const failures = openFailures(answer.node, answer.sealed, reader)
  const lines = failures.flatMap((failure) => [
    '',
    ...failureLines(failure, authority.trustState, clock.wallMs())
  ])
  const data = { node, failures: failures.map(failureData) }
  return out.conclude('why', data, failures.length === 0 ? 'no failures recorded' : lines)
}

function refusal({ name }: NodeRow, hint: string): OtaError {
  return new OtaError('NOT_ELIGIBLE', `${escapeText(name)} does not share its failures`, { hint })
}
