import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import { decide } from '../../../../lib/core/rollout/decide/decide.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import type { Decision } from '../../../../lib/core/rollout/state/decision.ts'
import { rolloutMemoryFormat } from '../../../../lib/core/rollout/state/memory-format.ts'
import { emptyMemory, type RolloutMemory } from '../../../../lib/core/rollout/state/memory.ts'
import * as json from '../../../../lib/core/records/json-format.ts'
import { hash } from '../../../../lib/core/trust/hash.ts'
import { makeArtifact } from '../statements.ts'
import { SimulatedFleet } from './simulated-fleet.ts'

export interface SimulatedFollower {
  readonly key: Bytes
  memory: RolloutMemory
  running: Bytes
  previous: Bytes | null
  staged: Bytes | null
  nextMs: number
  off: boolean
  /** When its daemon started, and from when it has heard its peers. */
  bootMs: number
  heardMs: number
  applied: readonly Bytes[]
  decision: Decision | null
}

export interface FollowerStart {
  readonly follower: SimulatedFollower
  readonly release: string
  readonly atMs: number
}

/** Three members, and followers that run the real decision logic and upgrade in no time. */
export class FollowedFleet {
  readonly members = new SimulatedFleet({ nodes: 3, latencyMs: SECOND })
  readonly followers: readonly SimulatedFollower[]
  readonly starts: FollowerStart[] = []
  readonly first: Bytes
  /** The number of followers that each one believes in. */
  count: number
  /** Whether the app of every follower fails. */
  isFailing = false
  /** The members whose status lists a worse reading. */
  suspenders: readonly Bytes[] = []
  #seq = 1

  constructor(followers: number, seed = 0) {
    this.count = followers
    this.first = this.members.release(1, quickPlan, { artifacts: [makeArtifact(1)] })
    this.members.installed(this.first)
    this.members.run(MINUTE)
    this.followers = Array.from({ length: followers }, (_, i) => ({
      key: hash([Uint8Array.of(9, i & 255, i >> 8), new TextEncoder().encode(`${seed}`)]),
      memory: emptyMemory,
      running: this.first,
      previous: null,
      staged: null,
      nextMs: 0,
      off: false,
      bootMs: 0,
      heardMs: 0,
      applied: [],
      decision: null
    }))
  }

  get nowMs(): number {
    return this.members.nowMs
  }

  /** Publishes a release, and runs the members until they have completed it. */
  complete(policy = quickPlan, fields: Parameters<SimulatedFleet['release']>[2] = {}): Bytes {
    const seq = ++this.#seq
    const id = this.members.release(seq, policy, { artifacts: [makeArtifact(seq)], ...fields })
    const { pool, nodes } = this.members
    const isCompleted = (): boolean =>
      pool.finalVerdicts(toHex(id)).completed.length === nodes.length
    this.members.run(HOUR, isCompleted)
    if (!isCompleted()) throw new Error(`release ${seq} has not completed`)
    this.wake()
    return id
  }

  /** Call after anything that followers would hear of. */
  wake(): void {
    for (const follower of this.followers) follower.nextMs = this.nowMs
  }

  /** Restarts a daemon, which keeps only its stored memory and has heard no peer for `deafMs`. */
  restart(follower: SimulatedFollower, deafMs = 5 * SECOND): void {
    const stored = json.stringify(rolloutMemoryFormat, follower.memory)
    follower.memory = json.parseOr(rolloutMemoryFormat, stored, () => emptyMemory)
    follower.off = false
    follower.bootMs = follower.nextMs = this.nowMs
    follower.heardMs = this.nowMs + deafMs
  }

  /** The members take no part, since their rollout is over. */
  run(forMs: number): void {
    const [fromMs, endMs] = [this.nowMs, this.nowMs + forMs]
    for (const follower of this.followers) {
      while (!follower.off && follower.nextMs <= endMs)
        this.#step(follower, Math.max(fromMs, follower.nextMs))
    }
    this.members.nowMs = endMs
  }

  /** When followers began a release, in ms since `sinceMs`, in ascending order. */
  startTimes(release: Bytes, sinceMs: number): readonly number[] {
    return this.starts
      .filter((start) => start.release === toHex(release))
      .map(({ atMs }) => atMs - sinceMs)
      .toSorted((a, b) => a - b)
  }

  #step(follower: SimulatedFollower, nowMs: number): void {
    const base = this.members.inputOf(this.members.nodes[0]!)
    const { key, running, previous, staged, memory, heardMs, applied } = follower
    const health = this.isFailing ? { isBad: true, isHostFault: false, loopedMs: null } : null
    const decision = decide({
      ...base,
      nowMs,
      memory,
      self: { ...base.self, nodeKey: key, member: false, applied, absentFor: 0 },
      node: { running, previous, staged, quarantine: [], busy: null, upgrade: null, health },
      network: {
        ...base.network,
        changedMs: follower.bootMs,
        settledSince: () => nowMs >= heardMs,
        suspendersOf: () => this.suspenders,
        countFollowers: () => (nowMs >= heardMs ? this.count : 0)
      }
    })
    const { act } = decision
    Object.assign(follower, { memory: decision.memory, decision, nextMs: nowMs + 1 })
    if (act.tag === 'fetch') follower.staged = act.release
    else if (act.tag === 'upgrade') {
      this.starts.push({ follower, release: toHex(act.release), atMs: nowMs })
      Object.assign(follower, { running: act.release, previous: running, staged: null })
    } else if (act.tag === 'rollback' && act.atMs <= nowMs)
      Object.assign(follower, { running: previous, previous: null })
    else follower.nextMs = Math.max(nowMs + 1, decision.untilMs ?? Infinity)
  }
}

/** Its followers have a usual delay of little over a second. */
export const quickPlan: Policy = compilePlan('fast', { nodes: 3 })
