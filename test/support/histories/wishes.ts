/** What the operator of one machine has asked for, and what follows from that by the manual. */
import { DAY, MINUTE } from '../../../lib/core/base/units.ts'
import { mainChannel, type DailyWindow, type Published } from './published.ts'

/** The keys of `ota-node.toml` that the histories set. Durations are in minutes. */
export interface Settings {
  readonly channel?: string
  readonly level?: 'stage' | 'notify'
  readonly consent?: 'notify' | 'ask'
  readonly approve?: 'major'
  readonly tier?: 1 | 2
  readonly attest?: number
  readonly window?: DailyWindow
  readonly urgent?: 'no'
  readonly minAge?: number
  readonly jitter?: number
  readonly shamRestart?: 'no'
  readonly status?: 'off'
  readonly mirror?: string
}

const duration = (minutes?: number) => minutes && `${minutes}m`

/** The settings as a configuration file has them. */
export function configLayer({ channel, level, mirror, window, ...policy }: Settings): unknown {
  const start = window && new Date(window.startMinute * MINUTE).toISOString().slice(11, 16)
  const windows = window && [{ start, length: duration(window.minutes), tz: 'UTC' }]
  const durations = { minAge: duration(policy.minAge), jitter: duration(policy.jitter) }
  const mirrors = { urls: mirror && [mirror] }
  const layer = { channel, level, mirrors, policy: { ...policy, ...durations, windows } }
  return JSON.parse(JSON.stringify(layer))
}

function isOpenAt({ startMinute, minutes }: DailyWindow, atMs: number): boolean {
  return (atMs - startMinute * MINUTE) % DAY <= minutes * MINUTE
}

interface StartFacts {
  /** By the machine's own clock. */
  readonly nowMs: number
  /** Undefined for a first install. */
  readonly from: Published | undefined
  readonly hasRightClock: boolean
}

export interface Refusal {
  /** The condition of `ota-node why` that stands for it. */
  readonly condition: string
  readonly text: string
}

export class Wishes {
  settings: Settings = {}
  pinned: Published | null = null
  site: string | null = null
  readonly skipped = new Set<Published>()
  readonly applied = new Set<Published>()
  readonly appliedNow = new Set<Published>()
  readonly skipsWindow = new Set<Published>()
  /** The operator has rolled these back. */
  readonly rejected = new Set<Published>()
  /** The signers ignore its reports on these. */
  readonly excludedFrom = new Set<Published>()
  /** Why the machine cannot take part as usual, for causes other than the above. */
  readonly obstacles = new Set<string>()
  /** When the operator last did anything. */
  changedMs = -Infinity

  get channel(): string {
    return this.settings.channel ?? mainChannel
  }

  /** Whether the operator may be keeping a release from this machine, or delaying it. */
  get isRestrictive(): boolean {
    const { channel, level, consent, approve, tier, attest, window, minAge, jitter } = this.settings
    const limits = [channel, level, approve, tier, attest, window, minAge, jitter]
    return (
      limits.some((limit) => limit !== undefined) ||
      consent === 'ask' ||
      this.pinned !== null ||
      this.skipped.size + this.rejected.size + this.obstacles.size > 0
    )
  }

  /** Why the machine must not switch to this release now, or null. */
  refusal(release: Published, facts: StartFacts): Refusal | null {
    const { level, consent, attest = 0, minAge = 0 } = this.settings
    const { terms } = release
    const isApplied = this.applied.has(release)
    const mustAge = facts.from !== undefined && !this.appliedNow.has(release) && facts.hasRightClock
    const reasons: readonly (readonly [condition: string, text: string, holds: boolean])[] = [
      ['channel', 'is on another channel', release.channel !== this.channel],
      ['pin', 'is pinned to another release', this.pinned !== null && this.pinned !== release],
      ['hold', 'skips it', this.skipped.has(release)],
      ['quarantine', 'has rolled it back', this.rejected.has(release)],
      ['level', 'only reports releases', level === 'notify'],
      ['level', 'has not approved it', !isApplied && (level === 'stage' || terms.asks === true)],
      [
        'level',
        'would change to another version',
        !isApplied && this.#needsApproval(release, facts.from)
      ],
      ['consent', 'has not consented', !isApplied && consent === 'ask'],
      ['attestations', 'wants more attestations', release.attesters.size < attest],
      ['age', 'wants it older', mustAge && facts.nowMs < release.signedMs + minAge * MINUTE],
      ['window', 'has no open window', this.#isWindowClosed(release, facts)],
      ['selector', 'lacks its label', terms.site !== undefined && terms.site !== this.site]
    ]
    const found = reasons.find(([, , holds]) => holds)
    return found === undefined ? null : { condition: found[0], text: found[1] }
  }

  /** An older version on another channel, or under `policy.approve` another major version. */
  #needsApproval(release: Published, from: Published | undefined): boolean {
    if (from === undefined || from.build === release.build) return false
    const isLower = release.label.localeCompare(from.label, 'en', { numeric: true }) < 0
    if (from.channel !== release.channel && isLower) return true
    const isReturn = release.isRollback || release.seq < from.seq
    const isMajor = release.label.split('.')[0] !== from.label.split('.')[0]
    return (
      this.settings.approve === 'major' &&
      isMajor &&
      (!isReturn || from.channel !== release.channel)
    )
  }

  #isWindowClosed(release: Published, facts: StartFacts): boolean {
    if (facts.from === undefined || !facts.hasRightClock || this.skipsWindow.has(release))
      return false
    if (release.isUrgent && this.settings.urgent !== 'no') return false
    // The app stops, and the next one starts, just after the decision.
    const isClosed = (window?: DailyWindow): boolean =>
      window !== undefined && ![0, MINUTE].some((agoMs) => isOpenAt(window, facts.nowMs - agoMs))
    return isClosed(this.settings.window) || isClosed(release.terms.window)
  }
}
