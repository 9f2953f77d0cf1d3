/**
 * Builds and gossips the status of a program that embeds the library: what it runs, and why it waits or has
 * failed. Serves its failure messages, encrypted for the signers. Also detects a rollout that cannot advance
 * because no member (an installation with an invite) exists to test it.
 */

import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { VERSION } from '../../core/base/package-version.ts'
import type { Clock, Random } from '../../core/base/ports.ts'
import { MINUTE } from '../../core/base/units.ts'
import { isPrivate } from '../../core/records/authority/privacy.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import { encodeFailureReport, type ReportedFailure } from '../../core/records/failure-report.ts'
import type { NodePace } from '../../core/records/node-pace.ts'
import { statusReason } from '../../core/records/status-reason.ts'
import type { StatusReport } from '../../core/records/status-report.ts'
import { isRegressionOpen } from '../../core/rollout/analysis/types.ts'
import type { Decision } from '../../core/rollout/state/decision.ts'
import type { DecideInput } from '../../core/rollout/state/input.ts'
import { sealToSigners } from '../../core/trust/private/readers.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import { waitingState, type ReportedState } from '../../net/replica/wait-reason.ts'
import type { Components } from './components.ts'
import type { FailureNote } from './failure-notes.ts'
import type { Decided } from './lost-turn.ts'
import type { FailureCause, SubscribeOptions } from './subscribe-types.ts'

type StatusOptions = Pick<SubscribeOptions, 'name' | 'labels' | 'shareStatus' | 'shareFailures'>

const causeTexts: Readonly<Record<FailureCause, string>> = {
  crash: 'the program crashed',
  health: 'the program was unhealthy',
  migration: 'the program could not migrate its data'
}

/** What the program's calls of `metric` have shown. */
export interface RecordedMetrics {
  readonly recordsErrors: boolean
  /** The mean time between its windows with readings; null if it has none. */
  readonly readingGapMs: number | null
}

interface StatusPorts {
  readonly random: Random
  readonly clock: Clock
}

/** Gossips a subscription's status and serves its failures, from its first decision on. */
export class SubscriptionStatus {
  readonly #ports: StatusPorts
  readonly #identity: Pick<StatusReport, 'name' | 'labels'> | null
  readonly #shareFailures: boolean | undefined
  readonly #metrics: RecordedMetrics | undefined
  #latest: Decided | null = null

  constructor(ports: StatusPorts, options: StatusOptions, metrics?: RecordedMetrics) {
    const { name = '', labels = {}, shareStatus = true, shareFailures } = options
    const texts = typeof labels === 'object' && labels !== null ? Object.values(labels) : [null]
    if ([name, ...texts].some((text) => typeof text !== 'string')) {
      throw new OtaError('USAGE', '`name` must be a string, and `labels` an object of strings')
    }
    if (shareFailures !== undefined && typeof shareFailures !== 'boolean') {
      throw new OtaError('USAGE', 'the option "shareFailures" must be true or false')
    }
    const list = Object.entries(labels).map(([key, value]) => ({ name: key, value }))
    this.#ports = ports
    this.#identity = shareStatus ? { name, labels: list } : null
    this.#shareFailures = shareFailures
    this.#metrics = metrics
  }

  update(components: Components, input: DecideInput, decision: Decision): void {
    const { gossip, authority, identity } = components
    const shown = this.#identity
    if (shown === null) return
    const isFirst = this.#latest === null
    const first = (this.#latest = { input, decision })
    if (!isFirst) return gossip.status.refresh()
    const { pair } = identity
    gossip.failures.serve({ pair, read: async () => this.#sealedFailures(components) })
    gossip.names.report({
      pair,
      read: () => ({
        ...shown,
        ...buildReport(this.#latest ?? first),
        recordsErrors: this.#metrics?.recordsErrors === true,
        pace: this.#pace(this.#latest ?? first),
        sharesFailures: this.#sharesFailures(authority.trustState.trust?.body)
      })
    })
  }

  #pace({ input: { node } }: Decided): NodePace {
    const { upgrade, running } = node
    const isUpgrade = upgrade !== null && running !== null && equal(upgrade.release, running)
    const nowMs = this.#ports.clock.wallMs()
    const runningMs = isUpgrade ? Math.max(0, Math.round(nowMs - upgrade.startedMs)) : null
    const readingGapMs = this.#metrics?.readingGapMs ?? null
    const timing = { runningMs, handoverMs: null, readingGapMs, rises: null }
    return { requestsPerHour: 0, awaits: null, timing }
  }

  #sharesFailures(trust: Trust | undefined): trust is Trust {
    return trust !== undefined && (this.#shareFailures ?? isPrivate(trust))
  }

  #sealedFailures({ authority, identity, memory }: Components): Bytes | null {
    const trust = authority.trustState.trust?.body
    if (!this.#sharesFailures(trust)) return null
    const failures = (memory.value.notes ?? []).map(toReported).toReversed()
    const report = encodeFailureReport({ node: identity.pair.key, failures })
    return sealToSigners(trust, report, this.#ports.random)
  }
}

/** The first line of a message is its summary. The rest, such as a stack, is shown as output. */
function toReported({ release, cause, atMs, message = '' }: FailureNote): ReportedFailure {
  // oxlint-disable-next-line messages/no-matching -- These are the app's words.
  const [summary = '', ...rest] = message.split('\n')
  return {
    release: fromZ32(release),
    atMs,
    source: 'app',
    message: summary === '' ? causeTexts[cause] : `${causeTexts[cause]}: ${summary}`,
    probe: null,
    fault: null,
    routes: [],
    output: rest.join('\n')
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
    ...reportedState(input, decision),
    rollout: release && { release, phase },
    rates: null,
    ...regressionFault(input.node, release ?? decision.about)
  }
}

/** Tells a publisher that waits for the rollout that this node may still fail its release. */
function regressionFault(
  { analysis }: DecideInput['node'],
  release: Bytes | null
): Pick<StatusReport, 'faults'> {
  if (!analysis || release === null || !equal(analysis.release, release)) return {}
  const { state, attempt = 1 } = analysis
  if (!isRegressionOpen({ state, attempt })) return {}
  return { faults: { regression: { state, attempt, finding: '' } } }
}

function reportedState({ node, self }: DecideInput, decision: Decision): ReportedState {
  const { running, quarantine, upgrade } = node
  const { about, act } = decision
  if (act.tag === 'rollback') {
    return { state: 'rolling-back', reason: statusReason(act.why, `the release was ${act.why}`) }
  }
  if (about === null) return { state: running === null ? 'waiting' : 'running', reason: null }
  if (running !== null && equal(running, about)) return { state: 'running', reason: null }
  const unfit = self.operatorPolicy?.unfit.find(({ release }) => equal(release, about))
  if (unfit !== undefined && !decision.halted.some((id) => equal(id, about)))
    return { state: 'waiting', reason: statusReason('requirements', unfit.text) }
  if (!quarantine.some(({ release, why }) => why !== 'fleet' && equal(release, about))) {
    return waitingState(decision.conditions, running !== null)
  }
  const cause = upgrade !== null && equal(upgrade.release, about) ? `: ${upgrade.cause}` : ''
  return {
    state: 'failed',
    reason: statusReason('QUARANTINED', `the program reported a failure${cause}`)
  }
}

export const noReportersText =
  'no member can report on this release, so its rollout cannot advance; ' +
  'give at least one installation an invite (ota-publish invite)'

/** Time for members to show up. One announces itself up to a minute after it learns of a rollout. */
const censusDelayMs = 3 * MINUTE

/** Whether this node waits for the results of members, and its peers know of none. */
export function lacksReporters(input: DecideInput, decision: Decision): boolean {
  const { pool, self, network, nowMs } = input
  if (decision.act.tag !== 'wait' || pool.memberOf(self.nodeKey) !== null) return false
  const { release, phase, members, canaries, controls } = decision.view
  const isActive = ['shadow', 'filling', 'hold', 'stalled'].includes(phase)
  if (release === null || !isActive || members + canaries + controls > 0) return false
  const hasCertificates = pool.tiers().some((count) => count > 0)
  const seenMs = decision.memory.runs[toHex(release)]?.seenMs ?? nowMs
  const sinceMs = hasCertificates ? seenMs + censusDelayMs : 0
  return network.peers > 0 && nowMs >= sinceMs && network.settledSince(sinceMs)
}
