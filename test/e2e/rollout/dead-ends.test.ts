/** Retired nodes and failed releases must not block the next release. */
import test from 'brittle'
import { toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../lib/core/base/units.ts'
import type { Decision } from '../../../lib/core/rollout/state/decision.ts'
import { readPolicyFile } from '../../../lib/core/rollout/plan/read-policy-file.ts'
import { assignedNodes } from '../../../lib/core/rollout/progress/stage-size.ts'
import { toShortZ32, toZ32 } from '../../../lib/core/trust/z32.ts'
import {
  SimulatedFleet,
  type SimulatedNode,
  type SimulatedFleetOptions
} from '../../support/core/rollout/simulated-fleet.ts'
import { longTimeout } from '../../support/publisher/simulation.ts'
import { waitOfKind } from '../../../lib/core/rollout/state/wait.ts'

/** A counted fleet that publishes releases with the default plan for its size. */
class Fleet extends SimulatedFleet {
  #seq = 0

  constructor(options: SimulatedFleetOptions) {
    super({ latencyMs: 30_000, ...options })
    this.installed(this.publish())
    this.run(2 * MINUTE)
  }

  /** Like a daemon, a node decides again after it has published. */
  override step(node: SimulatedNode): Decision {
    const decision = super.step(node)
    if (decision.evidence.length > 0) node.nextMs = Math.min(node.nextMs, this.nowMs + 30_000)
    return decision
  }

  publish(file: object = {}, nodes = this.nodes.length): Bytes {
    return this.release(++this.#seq, readPolicyFile(file, { nodes }).policy)
  }

  get online(): readonly SimulatedNode[] {
    return this.nodes.filter(({ off }) => !off)
  }

  get view() {
    return this.online[0]!.decision!.view
  }

  inStage(release: Bytes, stage: number): readonly SimulatedNode[] {
    const members = assignedNodes(this, this.pool.rollout(toHex(release))!, stage)!
    return this.nodes.filter((node) => members.some(({ hex }) => hex === node.hex))
  }

  tried(release: Bytes): readonly SimulatedNode[] {
    return this.nodes.filter(({ attempts }) => attempts.includes(toHex(release)))
  }

  /** Whether the condition comes true in time. */
  within(limitMs: number, condition: () => boolean): boolean {
    this.run(limitMs, condition)
    return condition()
  }

  starts(release: Bytes, limitMs: number): boolean {
    return this.within(limitMs, () => this.tried(release).length > 0)
  }

  /** Whether the status names a node as awaited. */
  awaits({ key }: SimulatedNode): boolean {
    const { next } = this.view
    return next?.kind === 'nodes' && next.nodes.keys.includes(toZ32(key))
  }
}

function retire(nodes: readonly SimulatedNode[]): void {
  for (const node of nodes) node.off = true
}

for (const nodes of [2, 3, 20]) {
  test(`a small plan completes without a node retired beforehand (${nodes} nodes)`, (t) => {
    // In the smallest fleets, try each place in the order.
    for (const index of nodes > 3 ? [0] : Array(nodes).keys()) {
      const fleet = new Fleet({ nodes })
      retire([fleet.nodes[index]!])
      const release = fleet.publish()
      t.ok(fleet.starts(release, 10 * MINUTE), 'it starts within minutes')
      t.ok(fleet.within(nodes > 3 ? 3 * HOUR : 90 * MINUTE, () => fleet.view.phase === 'completed'))
      t.is(fleet.running(release), nodes - 1)
    }
  })
}

test('a node retired during a small plan is named and does not block the next release', (t) => {
  const fleet = new Fleet({ nodes: 3 })
  const release = fleet.publish()
  fleet.starts(release, HOUR)
  // The other two start together once the first has succeeded.
  fleet.run(6 * MINUTE)
  const last = fleet.nodes.find(({ attempts }) => attempts.length === 0)!
  retire([last])
  const next = fleet.publish()
  fleet.run(30 * MINUTE)
  t.ok(fleet.awaits(last), JSON.stringify(fleet.view.next))
  t.ok(fleet.starts(next, 45 * MINUTE), 'it starts after the usual hour')
})

test('a canary retired under a plan that requires data does not block the next release', (t) => {
  const fleet = new Fleet({ nodes: 3 })
  const inputOf = fleet.inputOf.bind(fleet)
  fleet.inputOf = (node) => {
    const input = inputOf(node)
    return { ...input, node: { ...input.node, hasBaseline: () => true } }
  }
  const release = fleet.publish({ analysis: { policy: 'require' } })
  fleet.starts(release, HOUR)
  const canary = fleet.tried(release)[0]!
  retire([canary])
  fleet.run(2 * HOUR)
  t.is(fleet.tried(release).length, 1, 'the unmeasured release does not spread')
  t.ok(fleet.awaits(canary))
  t.ok(fleet.starts(fleet.publish(), 10 * MINUTE))
})

test('the last node names its peer, and takes a release that is planned for one', (t) => {
  const fleet = new Fleet({ nodes: 2 })
  const inputOf = fleet.inputOf.bind(fleet)
  fleet.inputOf = (node) => {
    const input = inputOf(node)
    return { ...input, network: { ...input.network, peers: 0, settledSince: () => false } }
  }
  retire([fleet.nodes[1]!])
  t.absent(fleet.starts(fleet.publish(), HOUR))
  const place = fleet.nodes[0]!.decision!.conditions.find(({ id }) => id === 'place')
  t.ok(place?.text.includes(toShortZ32(fleet.nodes[1]!.key)), place?.text)
  t.ok(fleet.starts(fleet.publish({}, 1), 5 * MINUTE))
})

for (const nodes of [60, 200]) {
  test(`retired nodes of the first stage cost minutes (${nodes} nodes)`, longTimeout, (t) => {
    const fleet = new Fleet({ nodes })
    const release = fleet.publish({ jitter: 0, prefetch: '1m' })
    const stage = fleet.inStage(release, 1)
    t.ok(stage.length > 1)
    retire(stage.slice(1))
    t.ok(fleet.within(15 * MINUTE, () => fleet.view.phase === 'baking'))
  })

  test(`a stage of retired nodes is skipped (${nodes} nodes)`, longTimeout, (t) => {
    const fleet = new Fleet({ nodes })
    const release = fleet.publish({ plan: 'urgent', shadow: { policy: 'off' } })
    const stage = fleet.inStage(release, 1)
    retire(stage)
    fleet.run(2 * MINUTE)
    t.ok(fleet.awaits(stage[0]!), JSON.stringify(fleet.view.next))
    t.ok(fleet.starts(release, 10 * MINUTE))
    t.is(fleet.view.stage, 2)
  })
}

test('an empty first stage costs minutes, and a halt still follows', longTimeout, (t) => {
  for (const policy of ['prefer', 'off']) {
    const fleet = new Fleet({ nodes: 60, behaves: () => 'crash' })
    const release = fleet.publish({ prefetch: '1m', shadow: { policy } })
    retire(fleet.inStage(release, 1))
    // The draw can leave a stage empty.
    const next = [2, 3].map((stage) => fleet.inStage(release, stage)).find(({ length }) => length)
    t.ok(fleet.starts(release, 15 * MINUTE))
    t.ok(fleet.within(2 * HOUR, () => fleet.view.phase === 'halted'))
    t.ok(fleet.tried(release).every((node) => next?.includes(node)))
  }
})

test('a stage that cannot fill gives way to the next release', longTimeout, (t) => {
  const fleet = new Fleet({ nodes: 120 })
  const plan = { plan: 'urgent', shadow: { policy: 'off' } }
  const release = fleet.publish(plan)
  retire([1, 2, 3].flatMap((stage) => fleet.inStage(release, stage)))
  t.absent(fleet.starts(release, 20 * MINUTE), 'so many missing nodes could be a partition')
  t.ok(fleet.starts(fleet.publish(plan, fleet.online.length), 15 * MINUTE))
})

test('a stage that waits for held nodes keeps its place in the queue', longTimeout, (t) => {
  const fleet = new Fleet({ nodes: 120 })
  const plan = { plan: 'urgent', shadow: { policy: 'off' } }
  const release = fleet.publish(plan)
  const stage = fleet.inStage(release, 1)
  for (const node of stage) node.self = { hold: true }
  fleet.run(MINUTE)
  t.absent(fleet.starts(fleet.publish(plan), 20 * MINUTE))
  const { conditions } = fleet.online.find((node) => !stage.includes(node))!.decision!
  const place = conditions.find(({ id }) => id === 'place')
  t.ok(place?.text.includes(toShortZ32(stage[0]!.key)), place?.text)
})

test('a required shadow that never passes gives way to the next release', longTimeout, (t) => {
  const fleet = new Fleet({ nodes: 60, shadows: () => 'unable' })
  t.absent(fleet.starts(fleet.publish({ shadow: { policy: 'require' } }), 70 * MINUTE))
  t.ok(fleet.starts(fleet.publish({ plan: 'urgent', shadow: { policy: 'off' } }), 15 * MINUTE))
})

for (const nodes of [1, 2, 3, 20, 60, 200]) {
  test(`a fix does not queue behind a failed release (${nodes} nodes)`, longTimeout, (t) => {
    let broken = ''
    const fleet = new Fleet({ nodes, behaves: (_, hex) => (hex === broken ? 'crash' : 'good') })
    const release = fleet.publish({ prefetch: '1m' })
    broken = toHex(release)
    t.ok(fleet.starts(release, 2 * HOUR))
    const fix = fleet.publish()
    const isLive = () =>
      fleet.nodes.every(({ decision }) => toHex(decision!.view.release!) === toHex(fix))
    t.ok(fleet.within(2 * MINUTE, isLive))
    t.is(fleet.tried(release).length, 1)
    t.ok(fleet.starts(fix, 2 * HOUR))
  })
}

for (const nodes of [1, 2, 3]) {
  test(`a release without a good report never completes (${nodes} nodes)`, (t) => {
    const conditions: Record<string, (node: SimulatedNode) => void> = {
      held: (node) => (node.self = { hold: true }),
      silent: (node) => (node.mute = true),
      unhealthy: (node) => (node.health = { loopedMs: null, isBad: true })
    }
    for (const [name, apply] of Object.entries(conditions)) {
      const fleet = new Fleet({ nodes })
      fleet.nodes.forEach(apply)
      fleet.publish()
      t.absent(
        fleet.within(30 * HOUR, () => fleet.view.phase === 'completed'),
        name
      )
    }
  })
}

for (const nodes of [2, 3, 20]) {
  test(`a canary that fails after its trial stops the next node (${nodes} nodes)`, (t) => {
    const fleet = new Fleet({ nodes })
    const release = fleet.publish()
    fleet.starts(release, HOUR)
    fleet.run(6 * MINUTE)
    const canary = fleet.tried(release)[0]!
    // It cannot roll back, so it never retries.
    canary.health = { loopedMs: fleet.nowMs, isBad: true }
    fleet.wake()
    fleet.run(4 * HOUR)
    t.is(fleet.tried(release).length, 1)
    t.is(fleet.view.phase, 'stalled')
    t.ok(fleet.starts(fleet.publish(), 5 * MINUTE), 'a fix starts at once')
  })
}

test('a staged plan does not widen after its only canary failed', longTimeout, (t) => {
  const fleet = new Fleet({ nodes: 100, behaves: () => 'crash' })
  const release = fleet.publish({ plan: 'urgent', shadow: { policy: 'off' } })
  retire(fleet.inStage(release, 1).slice(1))
  fleet.run(HOUR)
  t.is(fleet.tried(release).length, 1)
  t.is(fleet.view.phase, 'stalled')
  t.ok(waitOfKind(fleet.view.waits, 'success'))
})

test('a first stage whose two nodes both fail halts a staged plan', longTimeout, (t) => {
  const fleet = new Fleet({ nodes: 100, behaves: () => 'crash' })
  const release = fleet.publish({ plan: 'urgent', shadow: { policy: 'off' } })
  retire(fleet.inStage(release, 1).slice(2))
  t.ok(fleet.within(HOUR, () => fleet.view.phase === 'halted'))
  t.is(fleet.tried(release).length, 2)
})

test('a canary retired during a staged plan is named and gives way', longTimeout, (t) => {
  const fleet = new Fleet({ nodes: 60 })
  const plan = { plan: 'urgent', shadow: { policy: 'off' } }
  const release = fleet.publish(plan)
  fleet.starts(release, HOUR)
  const canary = fleet.tried(release)[0]!
  retire([canary])
  fleet.run(2 * MINUTE)
  t.ok(fleet.awaits(canary))
  const next = fleet.publish(plan)
  t.ok(fleet.starts(next, 2 * HOUR), 'no later than after a whole rollout')
})

test('a staged plan without a good report never completes, even if widened', longTimeout, (t) => {
  const fleet = new Fleet({ nodes: 60 })
  const inputOf = fleet.inputOf.bind(fleet)
  const release = fleet.publish({ plan: 'urgent', shadow: { policy: 'off' } })
  fleet.inputOf = (node) => {
    const input = inputOf(node)
    return { ...input, node: { ...input.node, analysis: { release, state: 'measuring' } } }
  }
  fleet.control(release, { action: 'widen', stage: 5 })
  t.ok(fleet.within(3 * HOUR, () => fleet.view.phase === 'stalled'))
  t.is(fleet.view.stage, 5)
  t.ok(waitOfKind(fleet.view.waits, 'success'))
})
