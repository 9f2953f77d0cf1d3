import { OtaError } from '../../../core/base/errors.ts'
import { SECOND } from '../../../core/base/units.ts'
import { currentTrust } from '../../../publisher/drafts/control.ts'
import {
  isSilentProgram,
  openFailures,
  requestFailures
} from '../../../publisher/fleet/fetch-failures.ts'
import type { NodeRow } from '../../../publisher/fleet/types.ts'
import { withObserver } from '../../../publisher/fleet/with-observer.ts'
import { isPrivate } from '../../../core/records/authority/privacy.ts'
import { fromZ32 } from '../../../core/trust/z32.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { openReaderKey } from '../open-reader.ts'
import { failureData, failureLines } from '../output/failures.ts'
import { nodeTable, requirePeers, serviceNames } from '../output/nodes.ts'
import { online } from '../network-options.ts'
import { openHome } from '../home.ts'
import { findServices } from '../../../publisher/members/find-services.ts'

const answerMs = 10 * SECOND
const none = 'no failures recorded'

/** `why`: shows a node's state, then asks it for its last failures and decrypts them. */
export async function why(context: CommandContext): Promise<CommandResult> {
  const { out, args, flags, signal } = context
  const home = await online(context, await openHome(context))
  const { publisher, authority } = home
  const { clock } = publisher
  const trust = currentTrust(authority.trustState).body
  // A private network shows names only to a signer. Elsewhere the key may not be needed at all.
  const early = isPrivate(trust) ? await openReaderKey(context, publisher, trust) : null
  const answers = await withObserver(context, home, async ({ observer, peer, sync }) => {
    if (early !== null) peer.proveReader(early)
    await sync('nodes')
    signal.throwIfAborted()
    const list = observer.nodes.read()
    requirePeers(list, 'nodes')
    const wanted = { text: args[0] ?? '', channel: flags.text('channel') }
    const nodes = findServices(list.nodes, wanted, authority.trustState)
    const table = nodeTable(nodes, out.options.long)
    for (const [index, node] of nodes.entries()) out.result('node', node, index === 0 ? table : [])
    const withinMs = context.timeoutMs ?? answerMs
    const ask = async (node: NodeRow) => {
      const query = { node: fromZ32(node.key), withinMs, signal }
      const answer = isSilentProgram(node) ? null : await requestFailures(clock, peer, query)
      return { node, answer }
    }
    return await Promise.all(nodes.map(ask))
  })
  signal.throwIfAborted()
  const names = serviceNames(answers.map(({ node }) => node))
  let reader = early
  const results = []
  const errors: OtaError[] = []
  for (const { node, answer } of answers) {
    const name = names.get(node.key) ?? ''
    if (!answer?.sealed) {
      errors.push(noFailures(name, node, answer !== null))
      continue
    }
    reader ??= await openReaderKey(context, publisher, trust)
    const failures = openFailures(answer.node, answer.sealed, reader)
    const lines = failures.flatMap((failure) => [
      '',
      ...failureLines(failure, authority.trustState, clock.wallMs())
    ])
    const heading = answers.length > 1 ? ['', `${name}:`] : []
    const data = { node, failures: failures.map(failureData) }
    results.push(out.conclude('why', data, [...heading, ...(lines.length > 0 ? lines : [none])]))
  }
  // One silent service must not hide the answers of the server's others.
  const fatal = results.length === 0 ? errors.shift() : undefined
  for (const { message, hint } of errors) out.warn(`${message}: ${hint}`)
  if (fatal !== undefined) throw fatal
  return results.length === 1
    ? { ...results[0] }
    : { data: { services: results.map(({ data }) => data) } }
}

function noFailures(name: string, node: NodeRow, hasAnswered: boolean): OtaError {
  const isProgram = node.kind === 'library'
  if (!isSilentProgram(node) && !hasAnswered) {
    return new OtaError('TIMEOUT', `${name} did not send its failures`, {
      hint: isProgram
        ? 'the program answers only while it is online'
        : 'it may be offline; try "ota-node why" on it'
    })
  }
  const hint = isProgram
    ? 'the program can allow that with the option shareFailures'
    : 'its operator can allow that with policy.shareFailures = "on"'
  return new OtaError('NOT_ELIGIBLE', `${name} does not share its failures`, { hint })
}
