/** A node with a mirror and no peer never goes before the fleet, and waits for no verdict that cannot come. */
import test from 'brittle'
import { alloc, equal, fromHex, toHex, type Bytes } from '../../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../../../../lib/core/base/units.ts'
import { isVerdict } from '../../../../../lib/core/evidence/durable-records.ts'
import { Pool } from '../../../../../lib/core/evidence/pool.ts'
import type { Release } from '../../../../../lib/core/records/authority/release.ts'
import {
  reportersExtension,
  reportersOf
} from '../../../../../lib/core/records/authority/release-extensions.ts'
import { encodeEvidence, sealEvidence } from '../../../../../lib/core/records/evidence/envelope.ts'
import type { Decision } from '../../../../../lib/core/rollout/state/decision.ts'
import type { DecideInput } from '../../../../../lib/core/rollout/state/input.ts'
import { compilePlan } from '../../../../../lib/core/rollout/plan/presets.ts'
import {
  SimulatedFleet,
  type SimulatedNode
} from '../../../../support/core/rollout/simulated-fleet.ts'
import { idOf } from '../../../../support/core/statements.ts'

/** Its mirror nodes see nothing of the others but the verdicts that `exportMirror` passes on. */
class MirroredFleet extends SimulatedFleet {
  readonly mirrored: SimulatedNode[] = []
  readonly bad: Set<string>
  /** While true, the mirror nodes hear the others. */
  havePeers = false
  readonly #pools = new Map<SimulatedNode, Pool>()
  #seq = 1

  constructor(reporting: number, mirrored: number) {
    const bad = new Set<string>()
    super({ nodes: reporting, behaves: (_, hex) => (bad.has(hex) ? 'crash' : 'good') })
    this.bad = bad
    const memberOf = (hex: string) => this.pool.memberOf(fromHex(hex))
    for (let i = 0; i < mirrored; i++) {
      const node = Object.assign(this.addNode(), { mute: true, self: { hasMirror: true } })
      this.mirrored.push(node)
      this.#pools.set(node, new Pool(this.trustState, { verify: () => true, memberOf }))
    }
    this.installFirst(compilePlan('auto', { nodes: 1 }), MINUTE)
  }

  override inputOf(node: SimulatedNode): DecideInput {
    const input = super.inputOf(node)
    const pool = this.#pools.get(node)
    if (pool === undefined || this.havePeers) return input
    const network = { ...input.network, peers: 0, settledSince: () => false }
    return { ...input, pool, network }
  }

  override step(node: SimulatedNode): Decision {
    const decision = super.step(node)
    for (const draft of decision.evidence) {
      const bare = encodeEvidence(this.network.id, node.key, Math.floor(this.nowMs / 1_000), draft)
      this.#pools.get(node)?.add(sealEvidence(bare, alloc(64)), this.nowMs)
      if (node.mute) node.nextMs = Math.min(node.nextMs, this.nowMs + 50)
    }
    return decision
  }

  override release(...args: Parameters<SimulatedFleet['release']>): Bytes {
    const id = super.release(...args)
    for (const pool of this.#pools.values()) pool.setContext({ trustState: this.trustState })
    return id
  }

  publish(nodes: number, fields: Partial<Release> = {}): Bytes {
    return this.release(++this.#seq, compilePlan('auto', { nodes }), fields)
  }

  exportMirror(): void {
    const verdicts = this.pool.durable().filter(({ wire }) => isVerdict(wire))
    for (const pool of this.#pools.values())
      for (const { wire } of verdicts) pool.offer(wire, this.nowMs)
    this.wake()
  }

  /** The number of mirror nodes that have tried the release. */
  tried(release: Bytes): number {
    return this.mirrored.filter(({ attempts }) => attempts.includes(toHex(release))).length
  }
}

test('mirror nodes follow what the fleet has completed, and nothing else', (t) => {
  // The last plan counts two nodes that never report, so its verdicts are no majority.
  for (const [reporting, planned] of [
    [1, 1],
    [3, 3],
    [2, 4]
  ] as const) {
    const fleet = new MirroredFleet(reporting, 2)
    const ext = planned === 1 ? reportersExtension([fleet.nodes[0]!.key]) : []
    const bad = fleet.publish(planned, { ext })
    fleet.bad.add(toHex(bad))
    fleet.run(HOUR)
    fleet.exportMirror()
    const good = fleet.publish(planned, { ext })
    fleet.run(HOUR)
    t.alike([fleet.running(good), fleet.tried(good)], [reporting, 0], 'the mirror is not updated')
    fleet.exportMirror()
    fleet.run(HOUR)
    t.alike(
      [fleet.tried(bad), fleet.running(good)],
      [0, reporting + 2],
      `${reporting} of ${planned}`
    )
  }
})

test('a node that loses its peers during a rollout follows the mirror', (t) => {
  for (const isBad of [false, true]) {
    const fleet = new MirroredFleet(3, 1)
    const node = fleet.mirrored[0]!
    Object.assign(node.self, { member: false })
    fleet.havePeers = true
    const begun = fleet.publish(3)
    if (isBad) fleet.bad.add(toHex(begun))
    while (node.memory.runs[toHex(begun)]?.phase !== 'filling') fleet.run(SECOND)
    fleet.havePeers = false
    fleet.run(HOUR)
    t.is(fleet.tried(begun), 0, 'the mirror is not updated')
    fleet.exportMirror()
    fleet.run(HOUR)
    t.is(fleet.tried(begun), isBad ? 0 : 1)
    const next = fleet.publish(3)
    fleet.run(HOUR)
    fleet.exportMirror()
    fleet.run(HOUR)
    t.is(fleet.running(next), 4, 'it also gets the next release')
  }
})

test('beside one reporter, mirror nodes wait for its verdict however long that takes', (t) => {
  const fleet = new MirroredFleet(1, 4)
  const ext = reportersExtension([fleet.nodes[0]!.key])
  for (const isBad of [true, false]) {
    const release = fleet.publish(1, { ext })
    if (isBad) fleet.bad.add(toHex(release))
    fleet.exportMirror()
    fleet.run(12 * HOUR)
    t.is(fleet.tried(release), 0, 'the mirror has no verdict')
    fleet.exportMirror()
    fleet.run(HOUR)
    t.alike([fleet.running(release), fleet.tried(release)], isBad ? [0, 0] : [5, 4])
  }
})

test('if nobody reports, mirror nodes install a release at different times', (t) => {
  const fleet = new MirroredFleet(0, 8)
  const unreported = fleet.publish(1, { ext: reportersExtension([]) })
  fleet.run(2 * HOUR, () => fleet.tried(unreported) > 0)
  fleet.run(2 * MINUTE)
  t.ok(fleet.tried(unreported) <= 3, `${fleet.tried(unreported)} within two minutes`)
  fleet.run(10 * MINUTE)
  t.ok(fleet.tried(unreported) < 8, 'they are spread over an hour')
  fleet.run(2 * HOUR)
  t.is(fleet.running(unreported), 8)
})

test('a plan for one node that is explicit, or names the node, is not delayed', (t) => {
  const fleet = new MirroredFleet(0, 2)
  const [own] = fleet.mirrored
  const named = fleet.publish(1, { ext: reportersExtension([own!.key]) })
  fleet.run(HOUR)
  t.alike([equal(own!.running!, named), fleet.tried(named)], [true, 1])
  const explicit = fleet.publish(1)
  fleet.run(15 * MINUTE)
  t.is(fleet.running(explicit), 2, 'not even behind a release that waits for a verdict')
})

test('the extension is a list of node keys', (t) => {
  const ext = reportersExtension([idOf(1)])
  t.alike([ext[0]!.tag, toHex(ext[0]!.bytes)], [131, `01${toHex(idOf(1))}`])
  t.is(toHex(reportersExtension([])[0]!.bytes), '00')
  t.alike([reportersOf({ ext }), reportersOf({ ext: [] })], [[idOf(1)], null])
})
