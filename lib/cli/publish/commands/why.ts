import { OtaError } from '../../../core/base/errors.ts'
import { SECOND } from '../../../core/base/units.ts'
import { distinctProblems } from '../../../publisher/dashboard/page/wording.ts'
import { currentTrust } from '../../../publisher/drafts/control.ts'
import {
  isSilentProgram,
  openFailures,
  requestFailures
} from '../../../publisher/fleet/fetch-failures.ts'
import { takeSnapshot } from '../../../publisher/fleet/snapshot.ts'
import type { FleetSnapshot, NodeRow } from '../../../publisher/fleet/types.ts'
import { withObserver } from '../../../publisher/fleet/with-observer.ts'
import { isPrivate } from '../../../core/records/authority/privacy.ts'
import { fromZ32 } from '../../../core/trust/z32.ts'
import { commandLines } from '../../shared/command-rows.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { openReaderKey } from '../open-reader.ts'
import { failureData, failureLines } from '../output/failures.ts'
import { nodeTable, requirePeers, serviceNames } from '../output/nodes.ts'
import { online } from '../network-options.ts'
import { openHome } from '../home.ts'
import { findServices } from '../../../publisher/members/find-node.ts'

const answerMs = 10 * SECOND
const none = 'no failures recorded'
/** Without a node, `why` asks so many. Each stands for another problem. */
const askedMax = 3

/** `why`: shows a node's state, its last failures and the commands that help. Without a node, it does so for the problems. */
export async function why(context: CommandContext): Promise<CommandResult> {
  const { out, args, flags, signal } = context
  const [text] = args
  const home = await online(context, await openHome(context))
  const { publisher, authority } = home
  const { clock } = publisher
  const trust = currentTrust(authority.trustState).body
  // A private network shows names only to a signer. Elsewhere the key may not be needed at all.
  let reader = isPrivate(trust) ? await openReaderKey(context, publisher, trust) : null
  const { fleet, answers } = await withObserver(context, home, async ({ observer, peer, sync }) => {
    if (reader !== null) peer.proveReader(reader)
    await sync('rollouts')
    signal.throwIfAborted()
    const list = takeSnapshot(observer, authority.trustState)
    requirePeers(list, 'nodes')
    const channel = flags.text('channel')
    const nodes =
      text === undefined
        ? troubledNodes(list, channel)
        : findServices(list.nodes, { text, channel }, authority.trustState)
    const table = nodeTable(nodes, out.options.long)
    for (const [index, node] of nodes.entries()) out.result('node', node, index === 0 ? table : [])
    const withinMs = context.timeoutMs ?? answerMs
    const ask = async (node: NodeRow) => {
      const query = { node: fromZ32(node.key), withinMs, signal }
      const answer = isSilentProgram(node) ? null : await requestFailures(clock, peer, query)
      return { node, answer }
    }
    return { fleet: list, answers: await Promise.all(nodes.map(ask)) }
  })
  signal.throwIfAborted()
  const asked = answers.map(({ node }) => node)
  const [names, shown] = [serviceNames(asked), new Set<string>()]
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
      ...failureLines(failure, authority.trustState, clock.wallMs(), shown)
    ])
    const heading = answers.length > 1 ? ['', `${name}:`] : []
    const data = { node, failures: failures.map(failureData) }
    results.push(out.conclude('why', data, [...heading, ...(lines.length > 0 ? lines : [none])]))
  }
  printCommands(context, fleet, asked)
  // One silent service must not hide the answers of the server's others.
  const fatal = results.length === 0 && text !== undefined ? errors.shift() : undefined
  for (const { message, hint } of errors) out.warn(`${message}: ${hint}`)
  if (fatal !== undefined) throw fatal
  return results.length === 1 && text !== undefined
    ? { ...results[0] }
    : { data: { services: results.map(({ data }) => data) } }
}

/** The nodes whose failures or output the problems point to. */
function troubledNodes({ problems, nodes }: FleetSnapshot, channel: string | null): NodeRow[] {
  const keys = distinctProblems(problems)
    .filter((problem) => problem.channel === (channel ?? problem.channel))
    .flatMap(({ remedies }) => remedies)
    .flatMap((one) => (one.kind === 'why' || one.kind === 'logs' ? [one.node] : []))
  return [...new Set(keys)]
    .flatMap((key) => nodes.find((node) => node.key.startsWith(key)) ?? [])
    .slice(0, askedMax)
}

/** The problems of the named node, or else of the fleet, and the rollouts that need a person. */
function printCommands(
  { out, args, flags }: CommandContext,
  fleet: FleetSnapshot,
  asked: readonly NodeRow[]
): void {
  const isNamed = args.length > 0
  const isAsked = (key: string): boolean => asked.some((node) => node.key.startsWith(key))
  const isWanted = ({ channel }: { readonly channel: string | null }): boolean =>
    isNamed
      ? asked.some((node) => node.channel === channel)
      : channel === (flags.text('channel') ?? channel)
  const problems = fleet.problems.filter(isWanted).filter(({ node, explainedBy, kind }) =>
    // A node's own entry stands in for that of the first node with the same problem.
    isNamed && node !== null
      ? isAsked(node.key) && (explainedBy ?? kind) === kind
      : explainedBy === undefined
  )
  const outlooks = fleet.rollouts
    .filter(isWanted)
    .flatMap(({ outlook }) => (outlook && (outlook.needsPerson || !isNamed) ? [outlook] : []))
  const lines = commandLines(
    { outlooks, problems, fleet },
    (one) => one.kind === 'why' && isAsked(one.node)
  )
  if (isNamed && (lines.length === 0 || out.options.json)) return
  const text = lines.length === 0 ? ['no problems are reported'] : lines
  const gap = asked.length > 0 ? [''] : []
  out.result('problems', { problems }, out.completeHints([...gap, ...text].join('\n')))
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
