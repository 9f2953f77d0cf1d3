import { alloc, equal, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { DAY, HOUR } from '../../../../lib/core/base/units.ts'
import { Pool } from '../../../../lib/core/evidence/pool.ts'
import type { PoolMember } from '../../../../lib/core/evidence/membership/pool-member.ts'
import type { Control } from '../../../../lib/core/records/authority/control.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import type { Release } from '../../../../lib/core/records/authority/release.ts'
import { encodeEvidence, sealEvidence } from '../../../../lib/core/records/evidence/envelope.ts'
import type {
  Beacon,
  Evidence,
  EvidenceDraft
} from '../../../../lib/core/records/evidence/types.ts'
import { decide } from '../../../../lib/core/rollout/decide/decide.ts'
import type { Decision } from '../../../../lib/core/rollout/state/decision.ts'
import type {
  DecideInput,
  Health,
  BaselineRestart,
  SelfFacts,
  OwnUpgrade
} from '../../../../lib/core/rollout/state/input.ts'
import { emptyMemory, type RolloutMemory } from '../../../../lib/core/rollout/state/memory.ts'
import { absentFor } from '../../../../lib/core/rollout/reporting/absence.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import { emptyTrustState } from '../../../../lib/core/trust/state/derive-state.ts'
import { hash } from '../../../../lib/core/trust/hash.ts'
import { admit } from '../../../../lib/core/trust/intake/admit.ts'
import { beacon, brake } from '../role-evidence.ts'
import {
  foundNetwork,
  headUnder,
  idOfStatement,
  makeControl,
  makeRelease,
  signControl,
  signRelease,
  testNowMs,
  type TrustSpec
} from '../statements.ts'

/** How a release behaves on a node. `late` crashes after it has been reported good. */
export type Behaviour = 'good' | 'crash' | 'late'

const failsAfterMs: Readonly<Record<Behaviour, number>> = {
  good: Infinity,
  crash: 200,
  late: 4_500
}

export interface SimulatedNode {
  readonly index: number
  readonly key: Bytes
  readonly hex: string
  memory: RolloutMemory
  running: Bytes | null
  previous: Bytes | null
  staged: Bytes | null
  busyUntilMs: number
  goingTo: Bytes | null
  failsAtMs: number
  ownUpgrade: OwnUpgrade | null
  /** The shadow run in progress and its end time; `shadowed` is the last result. */
  shadowing: { readonly release: Bytes; readonly atMs: number } | null
  shadowed: DecideInput['node']['shadowed']
  quarantine: DecideInput['node']['quarantine']
  /** When the current restart ends; `restarted` is the last result. */
  restartMs: number
  restarted: BaselineRestart | null
  health: Health | null
  nextMs: number
  /** The node is offline: it makes no decisions and sends no evidence. */
  off: boolean
  /** The node makes decisions but its evidence is dropped. */
  mute: boolean
  self: Partial<SelfFacts>
  decision: Decision | null
  attempts: string[]
}

export interface SimulatedFleetOptions {
  readonly nodes: number
  readonly behaves?: (node: SimulatedNode, release: string, tries: number) => Behaviour
  /** A node's shadow result. Default: 'ok'. */
  readonly shadows?: (node: SimulatedNode) => 'ok' | 'fail' | 'unable'
  readonly latencyMs?: number
  readonly coverage?: number
  readonly open?: boolean
  /** Node tiers, assigned cyclically. */
  readonly lags?: readonly (0 | 1 | 2)[]
  /** Node weights, assigned cyclically. Default: 1. */
  readonly weights?: readonly number[]
  /** Roles in addition to `testRoles`. */
  readonly roles?: TrustSpec['roles']
  /** Other fields of the first trust statement. */
  readonly trust?: Omit<TrustSpec, 'roles'>
}

/** A fleet that shares one evidence pool and runs the real decision logic in simulated time. */
export class SimulatedFleet {
  readonly network = foundNetwork({ issuedMs: testNowMs - 300 * DAY })
  readonly nodes: SimulatedNode[] = []
  readonly pool: Pool
  readonly options: SimulatedFleetOptions
  trustState: TrustState
  nowMs = testNowMs + HOUR
  coverage: number
  /** The finding that the status of a node names when it blocks the rollout. */
  reportedHold: string | null = null
  published: { readonly atMs: number; readonly node: number; readonly draft: EvidenceDraft }[] = []
  readonly #members = new Map<string, PoolMember>()
  #memberList: readonly { readonly key: Bytes; readonly member: PoolMember }[] = []

  constructor(options: SimulatedFleetOptions) {
    this.options = options
    this.coverage = options.coverage ?? 1_000_000
    this.network = foundNetwork({
      issuedMs: testNowMs - 300 * DAY,
      membership: options.open === true ? 'open' : 'enrolled',
      roles: options.roles ?? {},
      ...options.trust
    })
    this.trustState = emptyTrustState(this.network.id)
    this.#admit(this.network.first)
    this.pool = new Pool(this.trustState, {
      verify: () => true,
      memberOf: (hex) => this.#members.get(hex) ?? null,
      tiers: [this.#count(0), this.#count(1), this.#count(2)],
      memberList: () => this.#memberList
    })
    for (let i = 0; i < options.nodes; i++) this.addNode()
  }

  get #lags(): readonly (0 | 1 | 2)[] {
    return this.options.lags ?? [0]
  }

  #count(lag: number): number {
    return this.#lags.filter((tier) => tier === lag).length
  }

  addNode(membership: Partial<PoolMember> = {}): SimulatedNode {
    const index = this.nodes.length
    const key = hash([Uint8Array.of(7, index & 255, index >> 8)])
    const node: SimulatedNode = {
      index,
      key,
      hex: toHex(key),
      memory: emptyMemory,
      running: null,
      previous: null,
      staged: null,
      busyUntilMs: 0,
      goingTo: null,
      failsAtMs: Infinity,
      ownUpgrade: null,
      shadowing: null,
      shadowed: null,
      quarantine: [],
      restartMs: Infinity,
      restarted: null,
      health: null,
      nextMs: 0,
      off: false,
      mute: false,
      self: {},
      decision: null,
      attempts: []
    }
    this.nodes.push(node)
    const lag = this.#lags[index % this.#lags.length] ?? 0
    const { weights = [1] } = this.options
    const weight = weights[index % weights.length] ?? 1
    const own = { issuedMs: 0, operator: 'one', lag, weight, ...membership }
    this.#members.set(node.hex, own)
    this.#memberList = [...this.#memberList, { key, member: own }]
    return node
  }

  /** Signs and publishes a release. Returns its id. */
  release(seq: number, policy: Policy, fields: Partial<Release> = {}): Bytes {
    const head = headUnder(1, this.network.id, this.nowMs)
    const release = makeRelease(this.network.id, { head, seq, label: `r${seq}`, policy, ...fields })
    const statement = signRelease(this.network.id, release)
    this.#admit(statement)
    this.pool.setContext({ trustState: this.trustState })
    this.wake()
    return idOfStatement(statement)
  }

  control(release: Bytes, fields: Partial<Control>): Bytes {
    const head = headUnder(1, this.network.id, this.nowMs)
    const control = makeControl(this.network.id, release, { head, ...fields })
    const statement = signControl(this.network.id, control)
    this.#admit(statement)
    this.pool.setContext({ trustState: this.trustState })
    this.wake()
    return idOfStatement(statement)
  }

  /** Delivers evidence to all nodes immediately. */
  deliver(evidence: Evidence): string {
    const { answer } = this.pool.add(evidence, this.nowMs)
    this.wake()
    return answer
  }

  brake(release: Bytes, ttlMs: number, by = 1, seq = 1): string {
    const atMs = this.nowMs
    return this.deliver(brake({ network: this.network.id, release, by, seq, atMs, ttlMs }))
  }

  /** Publishes a beacon for the current trust state. */
  beacon(by: number, seq: number, overrides: Partial<Beacon> = {}): string {
    const { trustState, nowMs: atMs } = this
    return this.deliver(
      beacon({ network: this.network.id, trustState, by, seq, atMs, ...overrides })
    )
  }

  /** Marks the release as running on every node. */
  installed(release: Bytes): void {
    for (const node of this.nodes) node.running = release
  }

  /** Publishes release 1, puts it on every node and runs for `ms`. Returns its id. */
  installFirst(policy: Policy, ms: number): Bytes {
    const first = this.release(1, policy)
    this.installed(first)
    this.run(ms)
    return first
  }

  wake(delayMs = 0): void {
    for (const node of this.nodes) node.nextMs = Math.min(node.nextMs, this.nowMs + delayMs)
  }

  /** Steps from event to event until `done` or for `forMs`. */
  run(forMs: number, done: () => boolean = () => false): void {
    const endMs = this.nowMs + forMs
    while (!done()) {
      const nextMs = this.nodes.reduce(
        (least, node) => (node.off ? least : Math.min(least, node.nextMs)),
        Infinity
      )
      if (nextMs > endMs) {
        this.nowMs = endMs
        return
      }
      this.nowMs = Math.max(this.nowMs, nextMs)
      for (const node of this.nodes) if (!node.off && node.nextMs <= this.nowMs) this.step(node)
    }
  }

  /** Makes one decision for a node and simulates its action. */
  step(node: SimulatedNode): Decision {
    this.#advanceDeployment(node)
    const decision = decide(this.inputOf(node))
    node.memory = decision.memory
    node.decision = decision
    for (const draft of decision.evidence) this.#publish(node, draft)
    let nextMs = decision.untilMs ?? Infinity
    const { act } = decision
    if (act.tag === 'fetch') {
      node.staged = act.release
      nextMs = this.nowMs + 10
    }
    if (act.tag === 'upgrade') this.#upgrade(node, act.release)
    if (act.tag === 'shadow') node.shadowing = { release: act.release, atMs: this.nowMs + 500 }
    if (act.tag === 'restart') node.restartMs = this.nowMs + 500
    if (act.tag === 'rollback' && act.atMs <= this.nowMs) {
      node.running = node.previous
      node.previous = null
      node.ownUpgrade = null
      nextMs = this.nowMs + 10
    }
    if (node.shadowing !== null) nextMs = Math.min(nextMs, node.shadowing.atMs)
    nextMs = Math.min(nextMs, node.restartMs)
    if (node.goingTo !== null) nextMs = Math.min(nextMs, node.busyUntilMs)
    if (node.failsAtMs < Infinity) nextMs = Math.min(nextMs, node.failsAtMs)
    node.nextMs = Math.max(nextMs, this.nowMs + 1)
    return decision
  }

  /** Evaluates an input without changing the fleet. */
  decide(input: DecideInput): Decision {
    return decide(input)
  }

  inputOf(node: SimulatedNode): DecideInput {
    const { ownUpgrade } = node
    return {
      nowMs: this.nowMs,
      trustState: this.trustState,
      pool: this.pool,
      self: {
        nodeKey: node.key,
        member: true,
        platform: 'linux-x64',
        channel: 'stable',
        tier: 0,
        level: 'auto',
        hold: false,
        pinned: null,
        skipped: [],
        applied: [],
        absentFor: absentFor(node.memory, this.nowMs),
        ...node.self
      },
      node: {
        running: node.running,
        previous: node.previous,
        quarantine: node.quarantine,
        staged: node.staged,
        busy: node.restartMs < Infinity ? node.running : (node.shadowing?.release ?? node.goingTo),
        restarted: node.restarted,
        health: node.health,
        upgrade: ownUpgrade,
        shadowed: node.shadowed ?? null
      },
      network: {
        peers: this.nodes.length - 1,
        settledSince: (sinceMs) => this.nowMs >= sinceMs + (this.options.latencyMs ?? 50),
        coverage: () => this.coverage,
        blockReasonOf: () => this.reportedHold,
        clockSkewMs: null,
        trustSettled: true
      },
      memory: node.memory
    }
  }

  running(release: Bytes): number {
    return this.nodes.filter(({ running }) => running !== null && equal(running, release)).length
  }

  #publish(node: SimulatedNode, draft: EvidenceDraft): void {
    if (node.mute) return
    this.published.push({ atMs: this.nowMs, node: node.index, draft })
    const tsS = Math.floor(this.nowMs / 1_000)
    const bare = encodeEvidence(this.network.id, node.key, tsS, draft)
    const offer = this.pool.add(sealEvidence(bare, alloc(64)), this.nowMs)
    if (offer.answer === 'accepted') this.wake(this.options.latencyMs ?? 50)
  }

  #upgrade(node: SimulatedNode, release: Bytes): void {
    node.goingTo = release
    node.busyUntilMs = this.nowMs + 500
    node.attempts.push(toHex(release))
  }

  /** Simulates the deployer: a cutover takes 500 ms and any crash follows shortly after. */
  #advanceDeployment(node: SimulatedNode): void {
    this.#endShadow(node)
    if (this.nowMs >= node.restartMs) {
      node.restartMs = Infinity
      node.restarted = { atMs: this.nowMs, state: 'running', cause: 'none' }
    }
    const { goingTo } = node
    if (goingTo !== null && this.nowMs >= node.busyUntilMs) {
      const known = this.pool.rollout(toHex(goingTo))
      const previous = node.ownUpgrade
      const tries = previous !== null && equal(previous.release, goingTo) ? previous.tries : 0
      node.previous = node.running
      node.running = goingTo
      node.goingTo = null
      node.ownUpgrade = {
        release: goingTo,
        resume: known?.resume ?? 0,
        startedMs: this.nowMs,
        state: 'running',
        cause: 'none',
        tries
      }
      const behaves = this.options.behaves?.(node, toHex(goingTo), tries) ?? 'good'
      node.failsAtMs = this.nowMs + failsAfterMs[behaves]
    }
    if (this.nowMs < node.failsAtMs || node.ownUpgrade === null) return
    node.failsAtMs = Infinity
    node.running = node.previous
    node.previous = null
    const { ownUpgrade } = node
    node.ownUpgrade = {
      ...ownUpgrade,
      state: 'failed',
      cause: 'crash-loop',
      tries: ownUpgrade.tries + 1
    }
    node.quarantine = [
      ...node.quarantine,
      { release: ownUpgrade.release, why: 'own', retryAtMs: null }
    ]
  }

  #endShadow(node: SimulatedNode): void {
    const { shadowing } = node
    if (shadowing === null || this.nowMs < shadowing.atMs) return
    const { release } = shadowing
    const result = this.options.shadows?.(node) ?? 'ok'
    const resume = this.pool.rollout(toHex(release))?.resume ?? 0
    node.shadowing = null
    node.shadowed = { release, resume, result, cause: result === 'fail' ? 'crash-loop' : 'none' }
    if (result !== 'fail') return
    node.quarantine = [...node.quarantine, { release, why: 'own', retryAtMs: null }]
  }

  #admit(statement: Parameters<typeof admit>[1]): void {
    const verdict = admit(this.trustState, statement, this.nowMs)
    if (verdict.tag !== 'admitted') throw new Error(`not admitted: ${JSON.stringify(verdict)}`)
    this.trustState = verdict.trustState
  }
}
