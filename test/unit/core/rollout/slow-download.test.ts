/** A first stage of a few nodes is not skipped while they may still be downloading. */
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { Decision } from '../../../../lib/core/rollout/state/decision.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { assignedNodes } from '../../../../lib/core/rollout/progress/stage-size.ts'
import { stagesOf } from '../../../support/core/rollout/quick-plan.ts'
import {
  SimulatedFleet,
  type SimulatedNode
} from '../../../support/core/rollout/simulated-fleet.ts'

const size = 12

/** A fleet under plan `fast`, whose first stage takes `downloadMs` to fetch the release. */
class Fleet extends SimulatedFleet {
  readonly id
  readonly canaries: readonly SimulatedNode[] = []
  readonly #fetchedMs: number = 0

  constructor(downloadMs: number) {
    super({ nodes: size })
    const file = { plan: 'fast', stages: stagesOf([30, 100], '30s') }
    const { policy } = readPolicyFile(file, { nodes: size })
    this.installFirst(policy, MINUTE)
    this.id = this.release(2, policy)
    const members = assignedNodes(this, this.pool.rollout(toHex(this.id))!, 1)!
    this.canaries = this.nodes.filter((node) => members.some(({ hex }) => hex === node.hex))
    this.#fetchedMs = this.nowMs + downloadMs
  }

  override step(node: SimulatedNode): Decision {
    const decision = super.step(node)
    if (decision.act.tag === 'fetch' && this.canaries.includes(node)) {
      if (this.nowMs < this.#fetchedMs) node.staged = null
      node.nextMs = this.nowMs + 20 * SECOND
    }
    return decision
  }

  /** Runs until a node has the release. Returns when that was, and whether only canaries have it. */
  firstUpgrade() {
    const startMs = this.nowMs
    this.run(30 * MINUTE, () => this.running(this.id) > 0)
    const upgraded = this.nodes.filter(({ attempts }) => attempts.length > 0)
    const isCanary = upgraded.length > 0 && upgraded.every((node) => this.canaries.includes(node))
    return { minutes: Math.floor((this.nowMs - startMs) / MINUTE), isCanary }
  }
}

test('the first stage goes first although its download outlasts the bake', (t) => {
  const fleet = new Fleet(5 * MINUTE)
  t.ok(fleet.canaries.length > 0)
  t.alike(fleet.firstUpgrade(), { minutes: 5, isCanary: true })
  fleet.run(5 * MINUTE)
  t.is(fleet.running(fleet.id), size)
})

test('a first stage that never gets the release is skipped after 15 minutes', (t) => {
  t.alike(new Fleet(Infinity).firstUpgrade(), { minutes: 15, isCanary: false })
})

test('a first stage whose nodes are held or offline is skipped at once', (t) => {
  for (const change of [{ self: { hold: true } }, { off: true }]) {
    const fleet = new Fleet(0)
    for (const node of fleet.canaries) Object.assign(node, change)
    t.alike(fleet.firstUpgrade(), { minutes: 0, isCanary: false })
  }
})
