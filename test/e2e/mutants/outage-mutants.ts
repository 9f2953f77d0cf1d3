/** Faults in the handling of a cluster's outage, for the histories that model a quorum. */
import type { HardStep } from '../../support/histories/hardships.ts'
import type { Mutant, Selector } from './mutant.ts'

const guard = 'core/cutover/guard'
const edges = 'core/cutover/edges'

/** Selects the histories with a quorum that have a step of each of these kinds. */
function withSteps(...kinds: readonly ((step: HardStep) => boolean)[]): Selector {
  return ({ cluster, steps }) => cluster?.needs !== undefined && kinds.every((is) => steps.some(is))
}

const isOneWay = (step: HardStep): boolean =>
  step.tag === 'release-with' && step.trait === 'one-way'
const isHarmful = (step: HardStep): boolean =>
  step.tag === 'release-with' && step.trait === 'harmful'
const isOutage = (step: HardStep): boolean => step.tag === 'no-leader'
const isLongOutage = (step: HardStep): boolean => step.tag === 'no-leader' && step.forMs > 300_000

export const outageMutants: Readonly<Record<string, Mutant>> = {
  'unready-blamed': {
    description: 'a member on trial goes back at a failed probe, without asking its group',
    edits: [[`${edges}/pending-failure.js`, "row.action !== 'wait'", 'true']],
    suits: withSteps(isOutage),
    needsCluster: true
  },
  'no-return': {
    description: 'a node stays on an old version that cannot read the data',
    edits: [[`${edges}/failed-rollback.js`, 'suspended.includes(op.release)', 'true']],
    suits: withSteps(isOneWay, isLongOutage),
    needsCluster: true
  },
  'all-go-back': {
    description: 'after a long outage, the members on trial go back together',
    edits: [[`${guard}/stop-guard.js`, 'missing.length === 0', 'true']],
    suits: withSteps(isLongOutage),
    needsCluster: true
  },
  'silence-is-failure': {
    description: 'members that do not answer count as failing, and so lift the limit',
    edits: [
      [
        `${guard}/group-view.js`,
        '+ Number(isOwnFailing)',
        "+ countMembers(view, 'silent') + Number(isOwnFailing)"
      ],
      [`${guard}/outage.js`, '- healthy - silent', '- healthy']
    ],
    suits: withSteps(
      ({ tag }) => tag === 'partition',
      ({ tag }) => tag === 'abort' || tag === 'rollback'
    ),
    needsCluster: true
  },
  'abort-waits': {
    description: 'a canary that has taken the others down waits for them after its abort',
    edits: [[`${guard}/stop-guard.js`, 'isGroupDown(view, false)', 'false']],
    suits: withSteps(isHarmful, ({ tag }) => tag === 'abort'),
    needsCluster: true
  }
}
