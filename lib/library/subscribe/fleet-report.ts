import { VERSION } from '../../core/base/package-version.ts'
import { equal } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { StatusReport } from '../../core/records/status-report.ts'
import { plainReason, waitingState, type ReportedState } from '../../net/replica/wait-reason.ts'
import type { Decision } from '../../core/rollout/state/decision.ts'
import type { DecideInput } from '../../core/rollout/state/input.ts'
import type { Components } from './components.ts'
import type { SubscribeOptions } from './subscribe-types.ts'

type Decided = { readonly input: DecideInput; readonly decision: Decision }
type StatusOptions = Pick<SubscribeOptions, 'name' | 'labels' | 'shareStatus'>

/** Gossips a subscription's status, from its first decision on. */
export class SubscriptionStatus {
  readonly #identity: Pick<StatusReport, 'name' | 'labels'> | null
  #latest: Decided | null = null

  constructor({ name = '', labels = {}, shareStatus = true }: StatusOptions) {
    const texts = typeof labels === 'object' && labels !== null ? Object.values(labels) : [null]
    if ([name, ...texts].some((text) => typeof text !== 'string')) {
      throw new OtaError('USAGE', '`name` must be a string, and `labels` an object of strings')
    }
    const list = Object.entries(labels).map(([key, value]) => ({ name: key, value }))
    this.#identity = shareStatus ? { name, labels: list } : null
  }

  update({ gossip, identity: { pair } }: Components, input: DecideInput, decision: Decision): void {
    const identity = this.#identity
    if (identity === null) return
    const isFirst = this.#latest === null
    const first = (this.#latest = { input, decision })
    if (!isFirst) return gossip.status.refresh()
    gossip.names.report({
      pair,
      read: () => ({ ...identity, ...buildReport(this.#latest ?? first) })
    })
  }
}

function buildReport({ input, decision }: Decided): Omit<StatusReport, 'name' | 'labels'> {
  const { release, phase } = decision.view
  return {
    kind: 'library',
    version: VERSION,
    channel: input.self.channel,
    running: input.node.running,
    target: decision.about,
    ...reportedState(input.node, decision),
    rollout: release && { release, phase },
    rates: null
  }
}

function reportedState(
  { running, quarantine, upgrade }: DecideInput['node'],
  decision: Decision
): ReportedState {
  const { about, act } = decision
  if (act.tag === 'rollback') {
    return { state: 'rolling-back', reason: plainReason(act.why, `the release was ${act.why}`) }
  }
  if (about === null) return { state: running === null ? 'waiting' : 'running', reason: null }
  if (running !== null && equal(running, about)) return { state: 'running', reason: null }
  if (!quarantine.some(({ release, why }) => why !== 'fleet' && equal(release, about))) {
    return waitingState(decision.conditions, running !== null)
  }
  const cause = upgrade !== null && equal(upgrade.release, about) ? `: ${upgrade.cause}` : ''
  return {
    state: 'failed',
    reason: plainReason('QUARANTINED', `the program reported a failure${cause}`)
  }
}
