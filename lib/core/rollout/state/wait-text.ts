/** Words what a rollout waits for. The commands that help are part of its outlook. */
import { unreachable } from '../../base/assert.ts'
import { formatDuration, formatTimeSpan } from '../../base/quantities.ts'
import { listNodes } from './node-names.ts'
import type { Wait } from './wait.ts'

const actions = {
  connect: 'connect',
  upgrade: 'upgrade',
  report: 'report',
  retry: 'retry',
  recover: 'become able to run it'
}

/** It quotes nodes, so escape it for a terminal. `list` names them. */
// oxlint-disable-next-line max-lines-per-function -- It has one case for each kind.
export function describeWait(wait: Wait, list = listNodes): string {
  switch (wait.kind) {
    case 'pause':
      return 'paused by the signers'
    case 'pool-full':
      return 'this node has no room for more reports'
    case 'start-time':
      return `it starts in ${formatTimeSpan(wait.leftMs)}`
    case 'end-time':
      return 'the rollout is past its end time'
    case 'brake':
    case 'expired-trust':
    case 'condition':
      return wait.text
    case 'worse-than-baseline':
      return 'canaries fail or miss their reports more often than baseline nodes'
    case 'above-ceiling':
      return 'the failure rate of canaries is above the hard ceiling'
    case 'failed':
      return `it ${[
        ...(wait.nodes.count > 0 ? [`failed on ${list(wait.nodes)}`] : []),
        ...(wait.rejected.count > 0 ? [`was rejected on ${list(wait.rejected)}`] : [])
      ].join(', and ')}`
    case 'failed-after-widen':
      return `since the widen, it failed on ${list(wait.nodes)}`
    case 'retry':
      return `a failed node has yet to pass its retry: ${list(wait.nodes)}`
    case 'lost':
      return `${wait.nodes.count} nodes vanished after they switched: ${list(wait.nodes)}`
    case 'solo-canaries-lost':
      return `${wait.count} solo canaries upgraded, and none reported success`
    case 'bad-results':
      return `it ${[
        ...(wait.failed > 0 ? [`failed on ${wait.failed}`] : []),
        ...(wait.worse > 0 ? [`has crashes or worse metrics on ${wait.worse}`] : [])
      ].join(' and ')} of the ${wait.of} that tried it`
    case 'over-limit': {
      const { count, sharePpm } = wait.limit
      const limit = sharePpm === null ? `${count}` : `${sharePpm / 10_000} %`
      return `${wait.bad} of ${wait.of} canaries ${wait.what}, more than ${limit}`
    }
    case 'finding': {
      const unknown = wait.hasStatus
        ? 'a check has yet to pass, or an outage to be ruled out,'
        : 'resource use, a check or a possible outage is in question'
      return `${wait.finding ?? unknown} on ${list(wait.nodes)}`
    }
    case 'success':
      return 'no node has reported success'
    case 'established-pass':
      return 'only new nodes have reported success'
    case 'healthy-pass':
      return 'only installations that a stopped release had left broken have passed'
    case 'tester':
      return 'waiting for a tester: nodes without an invite install it once a member has passed it'
    case 'broken-member':
      return 'waiting for the result of a member that a stopped release has left broken'
    case 'safe-step':
      return 'too few reports to be sure of the next step'
    case 'required-shadow':
      return 'no node has passed the required test without traffic'
    case 'required-measurements':
      return 'required measurements are overdue'
    case 'unpassed':
      return `no further node starts it until it has passed on one of ${list(wait.nodes)}`
    case 'silent':
      return `${wait.nodes.count} nodes switched and did not report in time: ${list(wait.nodes)}`
    case 'overdue':
      return `no result from ${list(wait.nodes)}`
    case 'not-installed':
      return `not installed in time on ${list(wait.nodes)}`
    case 'cannot-run':
      return `it cannot run on ${list(wait.nodes)}`
    case 'reporters': {
      const { canaries, baseline } = wait
      return `${canaries.have} of ${canaries.need} canaries and ${baseline.have} of ${baseline.need} baseline nodes report`
    }
    case 'last-reports':
      return `${wait.have} of ${wait.need} canaries have given their last result`
    case 'passes':
      return `${wait.have} of the ${wait.need} installations that step ${wait.stage} needs have passed`
    case 'more-results':
      return `waiting for more results, because ${wait.bad} of the first ones are bad`
    case 'unfilled':
      return `too few nodes have installed it in step ${wait.stage}`
    case 'shrunk-fleet':
      return `the fleet has shrunk from ${wait.before} to ${wait.now} nodes`
    case 'nodes':
      return `waiting for ${list(wait.nodes)} to ${actions[wait.action]}`
    case 'widen':
      return `stage ${wait.stage} needs a widen by the signers`
    case 'first-stage':
      return `the first node is observed for ${formatDuration(wait.forMs)} before any other starts`
    case 'signers':
      return 'the signers decide whether it goes on'
    case 'mirror': {
      if (wait.leftMs === null)
        return 'without peers, waiting for the mirror to say that the fleet has completed it'
      const left = formatTimeSpan(wait.leftMs)
      return `no node reports on it, so this one installs it at a random time, in ${left}`
    }
    default:
      return unreachable(wait)
  }
}

export function describeWaits(waits: readonly Wait[]): readonly string[] {
  return waits.map((wait) => describeWait(wait))
}
