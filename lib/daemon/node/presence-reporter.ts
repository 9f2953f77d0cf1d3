/** Tells the fleet which rollout this node follows, that it is still there, and when it stops. */
import { alloc, toHex, type Bytes } from '../../core/base/bytes.ts'
import type { Clock } from '../../core/base/ports.ts'
import { HOUR, SECOND } from '../../core/base/units.ts'
import { censusMax } from '../../core/evidence/census/census-set.ts'
import type { Presence } from '../../core/records/evidence/types.ts'
import type { Decision } from '../../core/rollout/state/decision.ts'
import { repeatsPresence, presenceIntervalMs } from '../../core/rollout/state/members.ts'
import { slowIntervalMs } from '../../core/evidence/presence-store.ts'
import { signEvidence } from '../../core/trust/sign.ts'
import type { NodeDeps, NodeOptions } from './dependencies.ts'

/** After a rollout has been open this long, it probably waits for people, so presence is sent less often. */
const slowAfterMs = 4 * HOUR
/** Outside a rollout the record is renewed this often, since peers keep it for a day. */
const idleRenewalMs = 12 * HOUR

interface Announcement extends Presence {
  readonly subject: Bytes
  readonly everyMs: number
}

/**
 * Publishes the node's presence records. Each record replaces the previous record, so unlike other
 * evidence they need not be stored on disk.
 */
export class PresenceReporter {
  readonly #clock: Clock
  readonly #services: Pick<NodeDeps, 'pool' | 'gossip'>
  readonly #identity: Pick<NodeOptions, 'network' | 'pair'>
  #current: Announcement | null = null
  #seq = 0
  #cancelTimer: (() => void) | null = null

  constructor(
    clock: Clock,
    services: Pick<NodeDeps, 'pool' | 'gossip'>,
    identity: Pick<NodeOptions, 'network' | 'pair'>
  ) {
    this.#clock = clock
    this.#services = services
    this.#identity = identity
  }

  /** Call it after each decision. Returns whether a record was published. */
  update({ live, memory, isStandingBy }: Decision, running: Bytes | null): boolean {
    if (this.#current?.state === 'left') return false
    const { pool } = this.#services
    const rollout = live && pool.rollout(toHex(live))
    const run = rollout && repeatsPresence(rollout) ? memory.runs[rollout.hex] : undefined
    const isSlow = run !== undefined && this.#clock.wallMs() > run.startMs + slowAfterMs
    const next: Announcement = {
      state:
        run === undefined
          ? 'idle'
          : run.phase === 'waiting' || isStandingBy
            ? 'waiting'
            : 'started',
      subject: run && live ? live.slice(0, 16) : alloc(16),
      running: running?.slice(0, 8) ?? alloc(8),
      everyMs: run === undefined ? 0 : isSlow ? slowIntervalMs : presenceIntervalMs
    }
    // A record from before a restart may have a higher number, if the clock was set back.
    const held = pool.presence.get(toHex(this.#identity.pair.key))
    const isSame = this.#current !== null && describe(this.#current) === describe(next)
    if (isSame && (held?.seq ?? 0) <= this.#seq) return false
    return this.#publish(next) && !isSame
  }

  /** Returns whether a record was published. Nothing is published afterwards. */
  leave(): boolean {
    const running = this.#current?.running ?? alloc(8)
    return this.#publish({ state: 'left', subject: alloc(16), running, everyMs: 0 })
  }

  close(): void {
    this.#cancelTimer?.()
  }

  #publish(announcement: Announcement): boolean {
    const { pool, gossip } = this.#services
    const { network, pair } = this.#identity
    const nowMs = Math.floor(this.#clock.wallMs())
    this.#cancelTimer?.()
    if (pool.memberOf(pair.key) === null || pool.census(nowMs).nodes >= censusMax) return false
    const { subject, everyMs, ...presence } = announcement
    const seq = Math.max(nowMs, this.#seq + 1, (pool.presence.get(toHex(pair.key))?.seq ?? 0) + 1)
    const body = { tag: 'presence', presence } as const
    const draft = { subject, stage: 0, interval: 0, seq, ttlS: everyMs / SECOND, body }
    gossip.publish(signEvidence(network, pair, draft, Math.floor(nowMs / SECOND)).wire)
    this.#current = announcement
    this.#seq = seq
    if (presence.state !== 'left')
      this.#cancelTimer = this.#clock.after(everyMs || idleRenewalMs, () =>
        this.#publish(announcement)
      )
    return true
  }
}

function describe({ state, subject, running, everyMs }: Announcement): string {
  return `${state} ${toHex(subject)} ${toHex(running)} ${everyMs}`
}
