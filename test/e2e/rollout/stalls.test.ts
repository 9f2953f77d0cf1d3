/** Every rollout reaches a verdict, and none that cannot finish blocks the next release. */
import test from 'brittle'
import { toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { Decision } from '../../../lib/core/rollout/state/decision.ts'
import { assignedNodes } from '../../../lib/core/rollout/progress/stage-size.ts'
import { quickPlan, stagesOf } from '../../support/core/rollout/quick-plan.ts'
import {
  SimulatedFleet,
  type SimulatedNode,
  type SimulatedFleetOptions
} from '../../support/core/rollout/simulated-fleet.ts'
import { waitOfKind } from '../../../lib/core/rollout/state/wait.ts'

const plans = {
  small: { plan: 'small', stages: undefined },
  staged: { stages: stagesOf([30, 100], '8m') }
}
const shapes = [
  ['small', 1],
  ['small', 3],
  ['staged', 3],
  ['staged', 20]
] as const

/** A fleet with an open rollout. */
class Fleet extends SimulatedFleet {
  readonly id: Bytes
  readonly #plan: object

  constructor(options: SimulatedFleetOptions, plan: keyof typeof plans, fields: object = {}) {
    super({ latencyMs: SECOND, ...options })
    this.#plan = plans[plan]
    this.installFirst(quickPlan(options.nodes, this.#plan), MINUTE)
    this.id = this.release(2, quickPlan(options.nodes, { ...this.#plan, ...fields }))
  }

  /** Like a daemon, a node decides again after it has published. */
  override step(node: SimulatedNode): Decision {
    const decision = super.step(node)
    if (decision.evidence.length > 0) node.nextMs = Math.min(node.nextMs, this.nowMs + SECOND)
    return decision
  }

  /** The view of an online node after `ms`. */
  after(ms: number): Decision['view'] {
    this.run(ms)
    return this.step(this.nodes.find(({ off }) => !off)!).view
  }

  inStage(stage: number): readonly SimulatedNode[] {
    const members = assignedNodes(this, this.pool.rollout(toHex(this.id))!, stage)!
    return this.nodes.filter((node) => members.some(({ hex }) => hex === node.hex))
  }

  breakHosts(nodes: readonly SimulatedNode[] = this.nodes): void {
    for (const node of nodes) node.quarantine = [{ release: this.id, why: 'host', retryAtMs: null }]
  }

  repairHosts(): void {
    for (const node of this.nodes) node.quarantine = []
    this.wake()
  }

  startsNextRelease(withinMs = 10 * MINUTE): boolean {
    const next = this.release(3, quickPlan(this.nodes.length, this.#plan))
    this.run(withinMs, () => this.running(next) > 0)
    return this.running(next) > 0
  }
}

for (const [plan, nodes] of shapes) {
  const shape = `(${plan}, ${nodes} nodes)`

  test(`a rollout stalls when all nodes withdraw, and continues after a repair ${shape}`, (t) => {
    const fleet = new Fleet({ nodes }, plan, { fillWithin: '1h' })
    fleet.breakHosts()
    // The first stage of three nodes is empty, and bakes nevertheless.
    const { phase, waits } = fleet.after(plan === 'staged' && nodes === 3 ? HOUR : MINUTE)
    t.alike([phase, waits[0]?.kind], ['stalled', 'cannot-run'])
    t.is(fleet.after(2 * HOUR).phase, 'stalled')
    fleet.repairHosts()
    t.is(fleet.after(2 * HOUR).phase, 'completed')
    t.is(fleet.running(fleet.id), nodes)

    const other = new Fleet({ nodes }, plan)
    other.breakHosts()
    t.ok(other.startsNextRelease())
  })

  test(`a release that fails before any turn is halted ${shape}`, (t) => {
    const fleet = new Fleet({ nodes, behaves: () => 'crash' }, plan)
    const release = fleet.id
    for (const node of fleet.nodes) {
      const failure = { state: 'failed', cause: 'taken-back', tries: 1 } as const
      node.ownUpgrade = { release, resume: 0, startedMs: fleet.nowMs, ...failure }
      node.quarantine = [{ release, why: 'own', retryAtMs: null }]
    }
    t.is(fleet.after(20 * MINUTE).phase, 'halted')
  })

  test(`a rollout past its end time has stalled ${shape}`, (t) => {
    const end = new SimulatedFleet({ nodes: 0 }).nowMs + 2 * MINUTE
    const fleet = new Fleet({ nodes }, plan, { end })
    t.is(fleet.after(5 * MINUTE).phase, 'stalled')
    t.ok(fleet.startsNextRelease())
  })

  test(`held nodes delay the next release, but not for ever ${shape}`, (t) => {
    const fleet = new Fleet({ nodes }, plan, { fillWithin: '3h' })
    for (const node of fleet.nodes) node.self = { pinned: fleet.nodes[0]!.running }
    t.not(fleet.after(HOUR).phase, 'stalled', 'an operator may still act')
    t.is(fleet.after(3 * HOUR).phase, 'stalled')
    for (const node of fleet.nodes) node.self = { skipped: [fleet.id] }
    t.ok(fleet.startsNextRelease())
  })
}

test('a small plan completes without the nodes that the release is not for', (t) => {
  const fleet = new Fleet({ nodes: 3 }, 'small')
  const [, skipping, foreign] = fleet.nodes
  skipping!.self = { skipped: [fleet.id] }
  foreign!.self = { platform: 'linux-riscv64' }
  t.alike([fleet.after(15 * MINUTE).phase, fleet.running(fleet.id)], ['completed', 1])
})

test('a small plan stalls if its only canary or its retry is never heard of again', (t) => {
  for (const behaviour of ['good', 'crash'] as const) {
    const fleet = new Fleet({ nodes: 1, behaves: () => behaviour }, 'small')
    const [node] = fleet.nodes
    fleet.run(HOUR, () => node!.attempts.length > 0)
    fleet.run(10 * SECOND)
    node!.mute = true
    t.is(fleet.after(10 * MINUTE).phase, 'filling')
    t.alike(waitOfKind(fleet.after(DAY).waits, 'overdue')?.nodes.names, ['this node'])
  }
})

test('a stage whose few nodes withdrew is skipped at once, even the last', (t) => {
  for (const stage of [1, 2]) {
    const fleet = new Fleet({ nodes: 7 }, 'staged', { stages: stagesOf([50, 100], '8m') })
    const broken = fleet.inStage(stage)
    t.ok(broken.length > 0 && broken.length <= 5, `${broken.length} nodes`)
    fleet.breakHosts(broken)
    t.is(fleet.after(MINUTE).stage, stage === 1 ? 2 : 1)
    t.alike(
      [fleet.after(2 * HOUR).phase, fleet.running(fleet.id)],
      ['completed', 7 - broken.length]
    )
  }
})

test('a stage whose nodes withdraw during the bake is filled again', (t) => {
  const fleet = new Fleet({ nodes: 20 }, 'staged', { stages: stagesOf([100], '8m'), jitter: 0 })
  const first = fleet.nodes[0]!.running
  fleet.run(HOUR, () => fleet.nodes.every(({ decision }) => decision?.view.phase === 'baking'))
  fleet.run(10 * SECOND)
  for (const node of fleet.nodes) Object.assign(node, { running: first, ownUpgrade: null })
  fleet.breakHosts()
  fleet.wake()
  t.is(fleet.after(2 * HOUR).phase, 'stalled')
  fleet.repairHosts()
  t.is(fleet.after(2 * HOUR).phase, 'completed')
})

test('a failed shadow run in a first stage of one node ends in a verdict', (t) => {
  for (const [policy, verdict] of [
    ['prefer', 'halted'],
    ['require', 'stalled']
  ] as const) {
    const options: SimulatedFleetOptions = {
      nodes: 20,
      shadows: () => 'fail',
      behaves: () => 'crash'
    }
    const fleet = new Fleet(options, 'staged', {
      stages: stagesOf([10, 100], '6h'),
      jitter: 0,
      shadow: { policy }
    })
    const [only, ...others] = fleet.inStage(1)
    t.ok(only)
    for (const node of others) node.off = true
    t.is(fleet.after(10 * MINUTE).phase, verdict)
    t.ok(fleet.nodes.filter(({ attempts }) => attempts.length > 0).length <= 2)
  }
})

test('a solo canary waits for the shadows only while a node can still run one', (t) => {
  const options: SimulatedFleetOptions = { nodes: 20, shadows: () => 'unable' }
  for (const hasSlowNode of [false, true]) {
    const fleet = new Fleet(options, 'staged', { shadow: { policy: 'prefer', wait: '20m' } })
    if (hasSlowNode) fleet.inStage(1)[0]!.self = { hold: true }
    t.is(fleet.after(MINUTE).phase, hasSlowNode ? 'shadow' : 'filling')
    t.not(fleet.after(20 * MINUTE).phase, 'shadow')
  }
})

test('a failed shadow run gives way to the fix at once', (t) => {
  const options: SimulatedFleetOptions = { nodes: 20, shadows: () => 'fail' }
  const fleet = new Fleet(options, 'staged', { shadow: { policy: 'prefer' } })
  for (const node of fleet.inStage(1).slice(1)) node.self = { hold: true }
  t.is(fleet.after(2 * MINUTE).phase, 'shadow')
  for (const node of fleet.nodes) node.self = {}
  const next = fleet.release(3, quickPlan(20))
  t.alike(fleet.after(SECOND).release, next)
})
