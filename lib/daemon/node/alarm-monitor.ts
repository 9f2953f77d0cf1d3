import { toHex } from '../../core/base/bytes.ts'
import type { Code } from '../../core/base/error-codes.ts'
import type { WithholdingClaim } from '../../core/evidence/roles/types.ts'
import { beaconAlarm, SearchTrigger } from '../../net/replica/search-trigger.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import { refusals } from '../../core/trust/queries/release-permission.ts'
import type { AppAlarm } from './app-health.ts'
import type { NodeDeps, NodeOptions } from './dependencies.ts'
import type { EventPublisher } from './event-publisher.ts'
import { ExpiryReminder } from '../../core/trust/queries/trust-dates.ts'
import { artifactIndex } from '../../core/records/authority/platforms.ts'

export interface AlarmMonitorDeps {
  readonly services: Pick<NodeDeps, 'pool' | 'gossip'>
  readonly options: Pick<NodeOptions, 'platform'>
  readonly events: EventPublisher
}

/**
 * Raises and clears alarms for overdue beacons, withheld statements, conflicting attestations and
 * an aborted release that cannot be rolled back. Widens the peer search while information is
 * missing.
 */
export class AlarmMonitor {
  readonly #deps: AlarmMonitorDeps
  #active = new Map<Code, string>()
  readonly #expiry = new ExpiryReminder()
  readonly #search: SearchTrigger

  constructor(deps: AlarmMonitorDeps) {
    this.#deps = deps
    this.#search = new SearchTrigger(deps.services.pool, deps.services.gossip)
  }

  /** Active alarm codes. */
  get codes(): readonly Code[] {
    return [...this.#active.keys()]
  }

  update(trustState: TrustState, nowMs: number, installed: InstalledReleases): void {
    const { events } = this.#deps
    const { pool } = this.#deps.services
    const active = new Map<Code, string>()
    const beaconCode = beaconAlarm(pool, nowMs)
    const claim = pool.claim(nowMs)
    if (beaconCode !== null) active.set(beaconCode, 'no recent beacon was received')
    if (claim?.alarm === true) active.set(claim.code, describeClaim(claim))
    if (isStranded(trustState, installed))
      active.set('NOTHING_PERMITTED', installed.isConverted ? convertedText : strandedText)
    if (installed.failure) active.set(installed.failure.code, installed.failure.text)
    for (const text of this.#conflicts(trustState, nowMs)) active.set('ATTEST_CONFLICT', text)
    for (const [code, text] of active) {
      if (!this.#active.has(code)) events.publish('alarm', { code, text })
    }
    for (const code of this.#active.keys()) if (!active.has(code)) events.publish('over', { code })
    this.#active = active
    const expiry = this.#expiry.next(trustState, nowMs)
    if (expiry !== null) events.publish('trust-expiry', { text: expiry })
    this.#search.update(nowMs)
  }

  #conflicts({ releases }: TrustState, nowMs: number): readonly string[] {
    const { services, options } = this.#deps
    return releases.flatMap(({ id, body }) => {
      const index = artifactIndex(body.artifacts, options.platform)
      if (index < 0) return []
      const { conflicts } = services.pool.attestations(toHex(id), index, nowMs)
      return conflicts.map(
        ({ label, organisation }) =>
          `${body.label}: ${label} of ${organisation} attests another tree`
      )
    })
  }
}

interface InstalledReleases {
  readonly running: string | null
  readonly previous: string | null
  /** The running release has converted the data, so that the previous one cannot read it. */
  readonly isConverted?: boolean
  /** Set while the app fails and there is nothing to roll back to. */
  readonly failure?: AppAlarm | null
}

const strandedText = 'the running release was aborted and there is no version to roll back to'
const convertedText =
  'the running release was aborted, but has converted the data: it stays until a fix is released'

/** Whether the running release was aborted but must keep running for lack of a fallback. */
function isStranded(trustState: TrustState, installed: InstalledReleases): boolean {
  const { running, previous, isConverted = false } = installed
  if (running === null || refusals(trustState, fromZ32(running)).aborted.length === 0) return false
  return previous === null || isConverted || refusals(trustState, fromZ32(previous)).floor !== null
}

function describeClaim({ code, by, trustVersion }: WithholdingClaim): string {
  const missing = code === 'TRUST_WITHHELD' ? `trust ${trustVersion}` : 'statements'
  return `no peer provides ${missing} announced by ${by.join(', ')}`
}
