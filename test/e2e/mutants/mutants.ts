/** Faults to plant in the compiled product, each of which the history test must find. */
import { MINUTE } from '../../../lib/core/base/units.ts'
import type { HardStep } from '../../support/histories/hardships.ts'
import { analysisMutants } from './analysis-mutants.ts'
import { dataMutants } from './data-mutants.ts'
import { estimateMutants } from './estimate-mutants.ts'
import { formatMutants } from './format-mutants.ts'
import { groundMutants } from './ground-mutants.ts'
import { incidentMutants } from './incident-mutants.ts'
import { machineMutants } from './machine-mutants.ts'
import type { Mutant, Selector } from './mutant.ts'
import { outageMutants } from './outage-mutants.ts'
import { updaterMutants } from './updater-mutants.ts'
import { variableMutants } from './variable-mutants.ts'
import { wordMutants } from './word-mutants.ts'
import { outlookMutants } from './outlook-mutants.ts'
import { paceMutants } from './pace-mutants.ts'
import { proofMutants } from './proof-mutants.ts'
import { networkMutants } from './network-mutants.ts'

type Tags = readonly HardStep['tag'][]

/** Whether the history has a step of each of these kinds, in this order. */
function inOrder(...kinds: readonly Tags[]): Selector {
  return ({ steps }) =>
    steps.reduce((found, { tag }) => found + Number(kinds[found]?.includes(tag) ?? 0), 0) ===
    kinds.length
}

const releases: Tags = ['release']
const newServer: Tags = ['join', 'replace-all', 'lose-site']
const isStrict: Selector = ({ cluster }) => cluster?.maxUnavailable !== null
const guard = 'core/cutover/guard'
const decide = 'core/rollout/decide'
const outcome = 'core/rollout/outcome'
const progress = 'core/rollout/progress'
const stages = 'core/rollout/stages'
const state = 'core/rollout/state'

export const mutants: Readonly<Record<string, Mutant>> = {
  ...analysisMutants,
  ...dataMutants,
  ...estimateMutants,
  ...groundMutants,
  ...networkMutants,
  ...paceMutants,
  ...proofMutants,
  ...updaterMutants,
  ...variableMutants,
  gate: {
    description: 'the statistical gate never holds or halts',
    edits: [
      [`${stages}/halt.js`, '.haltLg >= thresholds(rollout).halt', '.haltLg === null'],
      [`${stages}/staged-plan.js`, 'lg >= bounds.holdExit : lg >= bounds.hold', 'false : false']
    ],
    suits: ({ reliesOnGate }) => reliesOnGate === true
  },
  aborted: {
    description: 'an aborted release still counts as in service and proven',
    edits: [
      [`${outcome}/in-service.js`, '!facts.aborted && wasInService', 'wasInService'],
      [`${decide}/first-install.js`, "facts.aborted || status === 'halted'", "status === 'halted'"]
    ],
    // The release needs the time to complete, and must still be the last when the server arrives.
    suits: ({ steps }) =>
      steps.some((step, index) => {
        const [abort, ...rest] = steps.slice(index + 1)
        const isGood = step.tag === 'release' && step.quality === 'good'
        const next = rest.find(({ tag }) => [...newServer, ...releases].includes(tag))
        const hasArrival = next !== undefined && next.tag !== 'release'
        return isGood && abort?.tag === 'abort' && abort.afterMs > 7 * MINUTE && hasArrival
      })
  },
  'early-shadow': {
    description: 'a release that fails an early shadow run has not failed an attempt',
    edits: [['daemon/node/persisted-state.js', "report.why === 'own'", 'false']],
    suits: ({ hasShadows, isStaged, steps }) =>
      hasShadows === true &&
      !isStaged &&
      steps.some((step) => step.tag === 'release' && step.quality === 'crash')
  },
  verdicts: {
    description: 'final verdicts are not stored on disk',
    edits: [['core/evidence/durable-records.js', '...recentOutcomes(rollouts), ', '']],
    suits: inOrder(releases, ['lose-site'])
  },
  'catch-up': {
    description: 'a returning node catches up oldest first',
    edits: [[`${decide}/choose-action.js`, 'candidates.findLast(', 'candidates.find(']],
    suits: (history) =>
      history.servers > 1 && inOrder(['hold', 'restart'], releases, releases)(history)
  },
  rollback: {
    description: 'a halt rolls no node back',
    edits: [[`${progress}/context.js`, "policy.halt.onHalt !== 'undo'", 'true']],
    suits: (history) => history.servers > 2 && inOrder(['release-flawed'])(history)
  },
  older: {
    description: 'a new server on which a release fails takes an older one',
    edits: [
      [
        `${decide}/first-install.js`,
        '=> isMeantForNode(input, facts)',
        '=> isMeantForNode(input, facts) && !hasFailed(input, facts)'
      ]
    ],
    suits: inOrder(releases, ['join-without-variable'])
  },
  withdrawn: {
    description: 'a new server takes the release that a rollback withdraws',
    edits: [[`${decide}/first-install.js`, 'return rollback ?? inService', 'return inService']],
    // The server must arrive before the rollback has completed.
    suits: (history) =>
      history.steps.some(({ tag, afterMs }, index) => {
        const isEarly = history.steps[index - 1]?.tag === 'rollback' && afterMs < 6 * MINUTE
        const before = { ...history, steps: history.steps.slice(0, index) }
        return newServer.includes(tag) && isEarly && inOrder(releases, ['rollback'])(before)
      })
  },
  retry: {
    description: 'a failed first install is not tried again',
    edits: [['core/cutover/quarantine.js', 'isFirstInstall && !isLasting(code)', 'false']],
    suits: inOrder(releases, ['join-without-variable'])
  },
  alarm: {
    description: 'a failed first install raises no alarm',
    edits: [['daemon/node/rollout-controller.js', 'firstInstallAlarm(executor.state) ??', '']],
    suits: inOrder(releases, ['join-without-variable'])
  },
  pruning: {
    description: 'the release in service is pruned',
    edits: [['core/trust/intake/eviction.js', 'namedInService(channel, newest)', '[]']],
    suits: inOrder(['burst'], newServer)
  },
  report: {
    description: '--wait names no server that lacks the release',
    edits: [['publisher/release/lacking-nodes.js', 'return nodes', 'return nodes.slice(0, 0)']],
    suits: (history) => history.servers > 1 && inOrder(['hold'], releases)(history)
  },
  pause: {
    description: 'nodes ignore a pause',
    edits: [[`${state}/release-facts.js`, 'paused: paused.length > 0', 'paused: false']],
    suits: inOrder(releases, ['pause'])
  },
  turns: {
    description: 'all nodes of a small plan upgrade at once',
    edits: [[`${progress}/small-plan-progress.js`, 'Math.max(0, width - inFlight.length)', '99']],
    suits: (history) => history.servers > 2 && inOrder(releases)(history)
  },
  race: {
    description: 'no job publishes again after two have chosen one number',
    edits: [['publisher/release/clash.js', "isDue ? 'republish' : 'wait'", "'wait'"]],
    suits: inOrder(['race'])
  },
  'errors-unlisted': {
    description: 'the list of problems omits a server whose errors have risen',
    edits: [['core/problems/node.js', ' ?? risenErrors(subject)', '']],
    suits: (history) => history.traffic > 0 && inOrder(['outage'])(history)
  },
  'behind-unlisted': {
    description: 'the list of problems omits a server that stays behind',
    edits: [['core/problems/node.js', ' ?? behind(subject)', '']],
    suits: (history) => history.servers > 1 && inOrder(['hold'], releases)(history)
  },
  'false-problem': {
    description: 'a failure is still listed after its release was aborted',
    edits: [['core/problems/release.js', '!isRunning && isAborted', 'false']],
    suits: inOrder(releases, ['abort'])
  },
  'no-guard': {
    description: 'by default, any number of members stop at once',
    edits: [[`${guard}/stop-guard.js`, '!hasDefaultLimit(size)', 'true']],
    suits: ({ cluster }) => cluster?.maxUnavailable === null,
    needsCluster: true
  },
  'down-uncounted': {
    description: 'maxUnavailable does not count a member whose app is down',
    edits: [[`${guard}/inquiry.js`, "app === 'serving' ? 'available' : 'down'", "'available'"]],
    suits: (history) => isStrict(history) && inOrder(['break-app'])(history),
    needsCluster: true
  },
  'silent-uncounted': {
    description: 'maxUnavailable does not count a member that does not answer',
    edits: [['daemon/node/stop-guard/group-inquirer.js', 'roster.mayBeIn(scope)', '[]']],
    suits: (history) => isStrict(history) && inOrder(['vanish', 'leave', 'restart'])(history),
    needsCluster: true
  },
  'rollback-unguarded': {
    description: 'the rollback after an abort does not ask the stop guard',
    edits: [[`${guard}/app-state.js`, "event.tag === 'tick'", 'false']],
    suits: (history) => isStrict(history) && inOrder(['abort'])(history),
    needsCluster: true
  },
  ...outageMutants,
  ...incidentMutants,
  ...machineMutants,
  ...wordMutants,
  ...outlookMutants,
  ...formatMutants,
  'lost-unlisted': {
    description: 'the list of problems omits a server that has vanished',
    edits: [['publisher/fleet/snapshot.js', 'lostServers(nodeRows, facts.knowsMembers)', '[]']],
    suits: (history) => history.servers > 1 && inOrder(['vanish'])(history)
  },
  'stopped-listed': {
    description: 'a server that was shut down is listed as lost',
    edits: [['core/problems/list.js', "departure === 'lost'", 'departure !== undefined']],
    suits: (history) => history.servers > 1 && inOrder(['leave'])(history)
  },
  'busy-ignored': {
    description: 'the app is stopped although a hook has asked to wait',
    edits: [[`${guard}/stop-guard.js`, " || said === 'busy'", '']],
    search: 'busy'
  },
  'clock-trusted': {
    description: 'a node decides by a clock that all its peers contradict',
    edits: [['net/replica/bounded-clock.js', 'earlyMs > maxClockSkewMs', 'false']],
    // The node must end the rollout alone while the others are paused.
    suits: (history) => history.servers > 5 && inOrder(['set-clock'], releases, ['pause'])(history)
  },
  presence: {
    description: 'a rollout waits for nodes that are gone',
    edits: [[`${state}/members.js`, "liveness === 'left' || liveness === 'vanished'", 'false']],
    suits: (history) => history.servers > 1 && inOrder(['leave', 'vanish'], releases)(history)
  }
}

/** Throws unless the text occurs exactly once, so that a change of the code cannot hide a mutant. */
export function applyEdit(source: string, [file, from, to]: Mutant['edits'][number]): string {
  const parts = source.split(from)
  if (parts.length !== 2) throw new Error(`${file} has "${from}" ${parts.length - 1} times`)
  return parts.join(to)
}
