/** Says what a rollout that needs no person is waiting for. */
import { isBusy } from '../cutover/guard/wait-text.ts'
import { awaitsAttempt, type NodeFacts } from './facts.ts'
import {
  awaitedRetry,
  awaitsOperator,
  heldBy,
  heldCanaries,
  nameListed,
  namesOf,
  presentOutage,
  problemsWith,
  quoteWait,
  type OutlookFacts
} from './outlook-facts.ts'
import { remedy } from './remedy.ts'
import type { WaitCause } from './types.ts'
import { waitOfKind, type Wait } from '../rollout/state/wait.ts'

interface Course {
  readonly cause: WaitCause
  readonly text: string
}

/** The problems tell of failures, and a second attempt is the plan's next step. */
const toldElsewhere = new Set<Wait['kind']>(['failed', 'retry', 'signers'])

const waitFor = (cause: WaitCause, what: string): Course => ({
  cause,
  text: `it waits for ${what}`
})

function hasToWait(facts: OutlookFacts, cause: WaitCause, wait: Wait): Course {
  return { cause, text: `it has to wait (${quoteWait(facts, wait)})` }
}

export function findCourse(facts: OutlookFacts): Course {
  const { state, view, awaitedMembers } = facts
  if (state === 'unknown') return waitFor('answer', 'a node to answer')
  if (state === 'pending-halt') return waitFor('verdict', 'the nodes to agree to stop it')
  const condition = waitOfKind(
    view.waits,
    'brake',
    'condition',
    'pool-full',
    'start-time',
    'end-time'
  )
  if (condition !== undefined && view.isLastStep !== true)
    return hasToWait(facts, 'condition', condition)
  if (facts.isPlanned) return waitFor('planned', 'its planned switch, such as at a block height')
  const held = heldCanaries(facts)
  if (held.length > 0)
    return waitFor('operator', `the operator of ${namesOf(held)}, but for a few hours at most`)
  // A canary that keeps the release is measured during an outage too, and may pass.
  const isKeptBack = facts.nodes.some((node) => awaitsAttempt(node, facts.release))
  if (isKeptBack && presentOutage(facts) !== undefined)
    return waitFor('outage', 'the outage to end')
  if (problemsWith(facts, 'canary').length > 0)
    return waitFor('members', 'the members that have become unavailable')
  const retry = findRetry(facts)
  if (retry !== null) return retry
  const worse = facts.nodes.filter(
    ({ faults }) =>
      faults?.turn?.release === facts.release && faults.turn.step === 'worse' && !faults.finding
  )
  if (worse.length > 0)
    return waitFor(
      'reading',
      `a reading on ${namesOf(worse)}, which so far is worse than before the upgrade`
    )
  const rise = awaitedRise(facts)
  if (rise !== null) return waitFor('reading', `${rise.name} to rise on ${rise.node}`)
  const obstacle = waitOfKind(view.waits, 'finding', 'unpassed')
  if (obstacle !== undefined) {
    const names = nameListed(facts, obstacle.nodes)
    const some = obstacle.kind === 'unpassed' && obstacle.nodes.count > 1 ? 'one of ' : ''
    const isLacking = facts.nodes.some(({ release }) => release !== facts.release)
    const next = isLacking ? ', before more nodes install it' : ''
    return waitFor('unpassed', `${some}${names} to pass it${next}`)
  }
  if (view.next?.kind === 'tester') {
    const { command } = remedy('', { kind: 'widen-all', release: facts.release })
    return waitFor('members', `a tester to pass it; to go on without one, run: ${command}`)
  }
  const isTesting = view.canaries > view.good + view.failures
  if (awaitedMembers && !isTesting) return waitFor('members', awaitedMembers)
  const [first] = heldBy(facts, (node) => describeOwnTime(node) !== undefined)
  const ownTime = first && describeOwnTime(first)
  if (ownTime !== undefined) return waitFor('time', ownTime)
  const waits = view.isLastStep === true ? [] : view.waits
  const other = waits.find(({ kind }) => !toldElsewhere.has(kind)) ?? view.next
  if (other?.kind === 'first-stage') {
    const { command } = remedy('', { kind: 'widen', release: facts.release })
    return { cause: 'nodes', text: `${quoteWait(facts, other)}; to go on sooner, run: ${command}` }
  }
  if (other !== null && other.kind !== 'nodes') return hasToWait(facts, 'nodes', other)
  return waitFor('nodes', describeNextStep(facts))
}

/** The first canary that waits for a reading such as a block height. */
export function awaitedRise({ nodes, release }: OutlookFacts) {
  for (const { name: node, release: running, pace } of nodes) {
    const rises = running === release && pace?.awaits?.kind === 'metrics' && pace.timing?.rises
    if (rises && rises.awaited > 0) return { name: `the metric ${rises.name}`, node }
  }
  return null
}

function findRetry(facts: OutlookFacts): Course | null {
  const doubting = problemsWith(facts, 'regression').map(({ node }) => node?.key)
  const nodes = facts.nodes.filter((node) => doubting.includes(node.key) && !awaitsOperator(node))
  const retrying = awaitedRetry(facts)
  const names = retrying ? nameListed(facts, retrying) : namesOf(nodes)
  return names === '' ? null : waitFor('verdict', `${names} to find out whether it is at fault`)
}

/** What a node waits for that only it can time, if anything. */
function describeOwnTime({ name, reason, faults }: NodeFacts): string | undefined {
  if (isBusy(faults?.waiting)) return `${name} to finish its work`
  if (reason?.code === 'window') return `the next maintenance window of ${name}`
  if (reason?.code === 'age') return `the age that ${name} requires of a release`
  return ['era', 'barrier'].includes(reason?.code ?? '') ? `${name} to be ready for it` : undefined
}

const steps = {
  connect: 'connect',
  upgrade: 'install it',
  report: 'pass it',
  retry: 'pass it',
  recover: 'become able to run it'
} as const

function describeNextStep(facts: OutlookFacts): string {
  const { state, view, nodes } = facts
  const { next, canaries } = view
  if (next?.kind === 'nodes') return `${nameListed(facts, next.nodes)} to ${steps[next.action]}`
  if (nodes.length === 0) return 'a node to connect'
  if (state === 'installing') return 'the nodes to install it'
  if (state === 'shadow') return 'a node to test it without traffic'
  return canaries === 0 ? 'a canary to install it' : 'the results of its canaries'
}
