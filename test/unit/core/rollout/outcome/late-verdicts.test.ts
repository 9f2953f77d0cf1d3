/** Four hours after a completion, one member's verdict changes nothing. A halt that was followed lasts. */
import test from 'brittle'
import { alloc, equal, toHex, type Bytes } from '../../../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../../../../lib/core/base/units.ts'
import { Pool } from '../../../../../lib/core/evidence/pool.ts'
import { inServiceExtension } from '../../../../../lib/core/records/authority/release-extensions.ts'
import { encodeEvidence, sealEvidence } from '../../../../../lib/core/records/evidence/envelope.ts'
import { outcomesToName } from '../../../../../lib/core/rollout/outcome/in-service.ts'
import { compilePlan, type Preset } from '../../../../../lib/core/rollout/plan/presets.ts'
import {
  SimulatedFleet,
  type SimulatedNode
} from '../../../../support/core/rollout/simulated-fleet.ts'
import { makeArtifact } from '../../../../support/core/statements.ts'

type Word = 'halted' | 'completed' | 'widen-to'

/** Signs a verdict on the newest release. */
function sign(fleet: SimulatedFleet, { key }: SimulatedNode, word: Word, atMs: number) {
  const { id } = fleet.trustState.releases[0]!
  const stage = fleet.pool.rollout(toHex(id))!.stagePlan.list.length
  const body = { tag: 'verdict', verdict: { word } } as const
  const draft = { subject: id.slice(0, 16), interval: 0, ttlS: 0, stage, seq: stage, body }
  const bare = encodeEvidence(fleet.network.id, key, Math.floor(atMs / SECOND), draft)
  return fleet.deliver(sealEvidence(bare, alloc(64)))
}

function ship(fleet: SimulatedFleet, seq: number, preset: Preset, forMs = 0): Bytes {
  const plan = compilePlan(preset, { nodes: fleet.nodes.length })
  const policy = { ...plan, approvals: { ...plan.approvals, shadow: 'off' as const } }
  const ext = inServiceExtension(outcomesToName(fleet, 'stable'))
  const id = fleet.release(seq, policy, { artifacts: [makeArtifact(seq)], ext })
  if (seq === 1) fleet.installed(id)
  const online = fleet.nodes.filter(({ off }) => !off)
  fleet.run(2 * DAY, () => fleet.pool.finalVerdicts(toHex(id)).completed.length >= online.length)
  fleet.run(forMs)
  return id
}

function bringBack(fleet: SimulatedFleet, node: SimulatedNode): SimulatedNode {
  return Object.assign(node, { off: false, nextMs: fleet.nowMs })
}

const memberOf = () => ({ issuedMs: 0, operator: 'one', lag: 0 }) as const
const runs = ({ running }: SimulatedNode, id: Bytes) => running !== null && equal(running, id)

const lies: Readonly<Record<string, readonly Word[]>> = {
  'a halt': ['halted'],
  'a second completion': ['completed'],
  'a second completion and two halts': ['completed', 'halted', 'halted']
}

for (const [preset, nodes] of [
  ['auto', 1],
  ['auto', 2],
  ['auto', 3],
  ['urgent', 4],
  ['small', 2],
  ['fast', 3]
] as const) {
  test(`a late verdict changes nothing: plan ${preset}, ${nodes} members`, (t) => {
    for (const [name, words] of Object.entries(lies)) {
      // The backdated halt of a fleet's only member cannot be told from a real one.
      for (const isBackdated of nodes > 1 ? [false, true] : [false]) {
        const fleet = new SimulatedFleet({ nodes })
        ship(fleet, 1, preset, HOUR)
        const away = nodes > 2 ? fleet.nodes.at(-1)! : null
        if (away !== null) away.off = true
        const id = ship(fleet, 2, preset)
        const completedMs = fleet.nowMs
        fleet.run(4 * HOUR + MINUTE)
        for (const [index, word] of words.entries()) {
          const atMs = (isBackdated ? completedMs : fleet.nowMs) + (index + 1) * SECOND
          sign(fleet, fleet.nodes[0]!, word, atMs)
        }
        if (away !== null) bringBack(fleet, away)
        bringBack(fleet, fleet.addNode())
        fleet.run(6 * HOUR)
        const label = `${name}${isBackdated ? ', backdated' : ''}`
        t.is(fleet.running(id), nodes + 1, `after ${label}, all nodes run the release`)
        t.alike(outcomesToName(fleet, 'stable'), { completed: [id], halted: [] })
      }
    }
  })
}

test('the halt of a member that never signed the completion expires too', (t) => {
  for (const nodes of [1, 2]) {
    const fleet = new SimulatedFleet({ nodes })
    ship(fleet, 1, 'auto', HOUR)
    const id = ship(fleet, 2, 'auto', 5 * HOUR)
    const stranger = Object.assign(fleet.addNode(), { off: true })
    t.is(sign(fleet, stranger, 'halted', fleet.nowMs - 5 * HOUR), 'accepted')
    bringBack(fleet, fleet.addNode())
    fleet.run(HOUR)
    t.is(fleet.running(id), nodes + 1)
  }
})

test('a halt that the members have followed reaches a node that was off, and a new one', (t) => {
  const fleet = new SimulatedFleet({ nodes: 3 })
  const first = ship(fleet, 1, 'auto', HOUR)
  const [halter, late, away] = fleet.nodes as [SimulatedNode, SimulatedNode, SimulatedNode]
  // This member only catches up, and so has confirmed the completion without evaluating it.
  late.off = true
  const id = ship(fleet, 2, 'auto')
  bringBack(fleet, late)
  fleet.run(HOUR)
  t.is(fleet.running(id), 3)
  away.off = halter.off = true
  sign(fleet, halter, 'halted', fleet.nowMs)
  fleet.run(5 * DAY)
  const returned = [bringBack(fleet, away), bringBack(fleet, fleet.addNode())]
  fleet.run(HOUR)
  t.ok([late, ...returned].every((node) => runs(node, first)))
  t.alike(outcomesToName(fleet, 'stable').halted, [id])
})

test('one false completion does not end a real halt', (t) => {
  const fleet = new SimulatedFleet({ nodes: 2 })
  const first = ship(fleet, 1, 'auto', HOUR)
  for (const node of fleet.nodes) node.off = true
  ship(fleet, 2, 'auto')
  sign(fleet, fleet.nodes[0]!, 'halted', fleet.nowMs)
  sign(fleet, fleet.nodes[1]!, 'completed', fleet.nowMs - DAY)
  fleet.run(5 * DAY)
  const fresh = bringBack(fleet, fleet.addNode())
  fleet.run(HOUR)
  t.ok(runs(fresh, first))
})

test('a verdict does not halt the first release on the nodes that began with it', (t) => {
  const fleet = new SimulatedFleet({ nodes: 1 })
  const id = ship(fleet, 1, 'auto', HOUR)
  sign(fleet, Object.assign(fleet.addNode(), { off: true }), 'halted', fleet.nowMs)
  fleet.run(HOUR)
  t.is(fleet.nodes[0]!.memory.runs[toHex(id)]?.phase, 'completed')
})

test('a stored halt expires after a restart too', (t) => {
  const fleet = new SimulatedFleet({ nodes: 2 })
  ship(fleet, 1, 'auto', HOUR)
  const id = ship(fleet, 2, 'auto', 5 * HOUR)
  sign(fleet, fleet.nodes[0]!, 'halted', fleet.nowMs - 5 * HOUR)
  const pool = new Pool(fleet.trustState, { verify: () => true, memberOf })
  pool.restore(fleet.pool.durable(), fleet.nowMs)
  const { trustState, nowMs } = fleet
  t.alike(outcomesToName({ trustState, pool, nowMs }), { completed: [id], halted: [] })
})

test('a node that was off asks its peers before it follows an old, single halt', (t) => {
  const fleet = new SimulatedFleet({ nodes: 3 })
  ship(fleet, 1, 'auto', HOUR)
  for (const node of fleet.nodes) node.off = true
  const id = ship(fleet, 2, 'auto', 5 * HOUR)
  sign(fleet, fleet.nodes[0]!, 'halted', fleet.nowMs)
  const input = fleet.inputOf(fleet.nodes[2]!)
  const phases = [false, true].map((isSynced) => {
    const network = { ...input.network, settledSince: () => isSynced }
    return fleet.decide({ ...input, network }).memory.runs[toHex(id)]?.phase === 'halted'
  })
  t.alike(phases, [false, true])
})
