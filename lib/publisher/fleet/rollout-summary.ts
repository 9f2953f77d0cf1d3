/**
 * Puts a rollout into words: a headline with its state and worst symptom, notes on what was not checked, and
 * its outlook, which says whether it goes on by itself or needs a person.
 */
import { pluralize } from '../../core/base/format-text.ts'
import { blamesTarget, type ChannelFacts } from '../../core/problems/facts.ts'
import { isTestedByPeers } from '../../core/problems/node.ts'
import { outlookOf, planFacts } from '../../core/problems/outlook.ts'
import type { Outlook, Problem } from '../../core/problems/problem.ts'
import { listNames } from '../../core/problems/wording.ts'
import { isFailedTest } from '../../core/records/status-reason.ts'
import { analysisCodes } from '../../core/records/status-report.ts'
import { waitOfKind } from '../../core/rollout/state/wait.ts'
import { noPeerText } from '../../net/gossip/discovery/no-peers.ts'
import { headlineOf } from './headline.ts'
import { isServing } from './node-rows.ts'
import {
  adoption,
  awaitedMembers,
  countNotServing,
  describeShare,
  failedNodes,
  haltEvidence,
  hasRival,
  isAdvancing,
  isPlanned,
  lacksMembers,
  reportingNodes,
  troubleWith,
  undecidedMembers,
  type ObservedRollout,
  type RolloutState
} from './rollout-state.ts'
import type { Clause, Headline, NodeRow, RolloutSummary } from './types.ts'

/** The texts quote nodes, so escape them for a terminal. */
export function summarizeRollout(
  rollout: ObservedRollout,
  state: RolloutState,
  outlook: Outlook | null
): Pick<RolloutSummary, 'headline' | 'clauses' | 'summary' | 'delay'> {
  const { name, isDelay } = shownState(rollout, state, outlook)
  const headline = describeState(rollout, name)
  const hasNotes = state === 'completed' || outlook?.needsPerson === false
  const notes = hasNotes ? describeCaveats(rollout, state) : []
  const clauses: readonly Clause[] = [
    { kind: 'verdict', text: headline.text },
    ...notes.map((text): Clause => ({ kind: 'note', text })),
    ...(outlook === null ? [] : [outlookClause(outlook)])
  ]
  const summary = `${clauses.map(({ text }) => text).join('; ')}.`
  return { headline, clauses, summary, ...(isDelay && { delay: name }) }
}

function outlookClause({ needsPerson, text, remedies: [first] }: Outlook): Clause {
  const command = first ? `; ${first.purpose}, run: ${first.command}` : ''
  return { kind: needsPerson ? 'advice' : 'awaited', text: text + command }
}

/** While a rollout is open, its outlook or a harm to users can say more than its state. */
function shownState(rollout: ObservedRollout, state: RolloutState, outlook: Outlook | null) {
  const cause = outlook?.cause
  if (!isAdvancing(rollout, state)) return { name: state, isDelay: false } as const
  if (cause === 'planned' || cause === 'outage') return { name: cause, isDelay: true } as const
  const trouble = troubleWith(rollout)
  const doesHarm = trouble.some(
    (one) => one.severity === 'critical' && one.explainedBy !== 'outage'
  )
  if (doesHarm) return { name: state === 'hold' ? state : 'failing', isDelay: false } as const
  if (outlook?.needsPerson && state !== 'failing') return { name: 'hold', isDelay: false } as const
  const isUndecided = cause === 'verdict' || (state === 'failing' && trouble.length > 0)
  return isUndecided && !failedNodes(rollout).some(blamesTarget)
    ? ({ name: 'retrying', isDelay: true } as const)
    : ({ name: state, isDelay: false } as const)
}

const endings = new Set(['aborted', 'halted', 'rejected', 'failed'])

function describeState(rollout: ObservedRollout, state: string): Headline {
  const { label, nodes, scale, peers } = rollout
  const plain = headlineOf(label, state)
  if (state === 'unknown') {
    const reason = peers === 0 ? noPeerText(rollout.isRefused) : 'no node answered'
    return { ...plain, reason, text: `The state of ${label} is unknown: ${reason}` }
  }
  const { running, nodes: total } = adoption(rollout)
  const reason = reasonOf(rollout, plain)
  const cause = reason === null ? '' : `: ${reason}`
  const { offline = 0, down = 0 } = countNotServing(rollout)
  const share = `${scale > 1 ? 'about ' : ''}${describeShare(running, total, { offline, down })}`
  const isUnserved = running > 0 && running === offline + down
  const absent = [offline > 0 && `${offline} offline`, down > 0 && `${down} without a working app`]
  const unserved = `no node serves it now (installed on ${absent.filter(Boolean).join(' and ')})`
  // A fleet that does not serve must not look healthy, however its last rollout ended.
  const tone = plain.tone === 'good' && !nodes.some(isServing) ? 'muted' : plain.tone
  const saying = (text: string): Headline => ({ ...plain, tone, reason, text })
  if (isUnserved) return saying(`${plain.text}${cause}; ${unserved}`)
  if (endings.has(state))
    return saying(`${plain.text}${cause}${running === 0 ? '' : `; it still runs on ${share}`}`)
  if (state === 'completed' && running === 0 && total > 0)
    return saying(`${label} has completed, but no node runs it now`)
  if (state !== 'completed' && nodes.length === 0)
    return saying(`${label} is published, but no node has reported yet`)
  return saying(`${plain.text}${running === 0 ? '' : ` and runs on ${share}`}${cause}`)
}

/** The worst symptom, and the nodes that have it. The problems and the rows have the details. */
function reasonOf(rollout: ObservedRollout, { state, tone }: Headline): string | null {
  if (state === 'aborted') return rollout.abortReason || null
  if ((tone !== 'warn' && tone !== 'bad') || state === 'outage') return null
  const nodes = new Map(rollout.nodes.map((node) => [node.key, node]))
  const found = (rollout.problems ?? []).flatMap((problem) => {
    const node = problem.release === rollout.release && nodes.get(problem.node?.key ?? '')
    const symptom = node && problem.explainedBy !== 'outage' && symptomOf(problem, node)
    return symptom ? { symptom, node } : []
  })
  const [first] = found
  const isLost = state === 'halted' && waitOfKind(rollout.view.waits, 'lost') !== undefined
  if (first === undefined) return isLost ? 'no answer from its canaries' : null
  const alike = found.filter(({ symptom }) => symptom === first.symptom).map(({ node }) => node)
  return `${first.symptom} on ${listNames([...new Set(alike)], rollout.nodes)}`
}

function symptomOf({ kind, figure }: Problem, { reason, faults }: NodeRow): string | null {
  if (kind === 'no-app') return 'no working app'
  if (kind === 'quorum') return 'crashes'
  if (kind === 'process') return 'a fault of a worker or job'
  if (!['errors', 'regression', 'failed', 'reading', 'resources'].includes(kind)) return null
  if (figure?.unit === 'ratio') return 'errors'
  if (reason?.kind === 'host-fault') return 'a fault of the machine'
  const finding = faults?.regression?.findingKind ?? reason?.findingKind
  if (isFailedTest(finding)) return 'a test that does not pass'
  if (finding !== undefined || faults?.finding !== undefined) return 'worse measurements'
  if (faults?.unexplained !== undefined) return 'a crash or an unhealthy app'
  if (kind !== 'failed') return null
  if (reason?.code === 'MIGRATION_FAILED') return 'a failed migration or release command'
  return reason?.code === 'CRASH_LOOP' || reason?.exitCode ? 'crashes' : 'a failure'
}

/** What has not been checked on the nodes that run the release. */
function describeCaveats(rollout: ObservedRollout, state: RolloutState): readonly string[] {
  const { nodes, release, isFirst, isRollback } = rollout
  const upgraded = nodes.filter((node) => node.release === release)
  const describe = (code: string): readonly string[] => {
    const [first, ...others] = upgraded.filter((node) => node.reason?.code === code)
    const more = others.length === 0 ? '' : ` and ${pluralize(others.length, 'other node')}`
    return first?.reason ? [`on ${first.name}${more}, ${first.reason.text}`] : []
  }
  const isUntested =
    upgraded.some(({ faults }) => faults?.peerTest !== undefined) && !upgraded.some(isTestedByPeers)
  // Until the rollout has completed, a finding is one of the problems.
  const isOver = state === 'completed'
  const codes = [
    ...(isOver ? [analysisCodes.hold] : []),
    analysisCodes.unmeasured,
    analysisCodes.gaps
  ]
  const undecided = isOver && !isFirst ? undecidedMembers(nodes, release, isRollback) : []
  return [
    ...(isUntested ? ['no peer has tested it'] : []),
    ...codes.flatMap(describe),
    ...(undecided.length > 0 ? [describeUndecided(rollout, undecided)] : [])
  ]
}

/** An outage that is listed already says that the release is not blamed, so this says what follows. */
function describeUndecided(rollout: ObservedRollout, undecided: readonly NodeRow[]): string {
  const { release, nodes, problems = [], isSuspended } = rollout
  const names = listNames(undecided, nodes)
  const outage = problems.find((one) => one.kind === 'outage' && one.release === release)
  if (outage === undefined) return `whether it has failed on ${names} is not decided yet`
  const verb = undecided.some((node) => node.release === release) ? 'check' : 'try'
  const when = outage.severity === 'critical' ? ' once the app works' : ''
  return `${names} will ${verb} it again${isSuspended ? ' once its rollout goes on' : when}`
}

export function observedOutlook(
  rollout: ObservedRollout,
  state: RolloutState,
  channel: ChannelFacts
): Outlook | null {
  const { release, label, view, problems = [], peers } = rollout
  // The observer itself may be cut off, so it cannot tell.
  if (peers === 0) return null
  return outlookOf({
    ...planFacts(channel, release),
    label,
    state,
    view,
    nodes: reportingNodes(rollout),
    problems,
    isPlanned: isPlanned(rollout, state),
    lacksMembers: lacksMembers(rollout),
    ...(state === 'halted' && { haltEvidence: haltEvidence(view, rollout.shadows) }),
    hasRival: hasRival(rollout) && state === 'stalled',
    awaitedMembers: awaitedMembers(rollout)
  })
}
