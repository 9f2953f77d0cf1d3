/**
 * A seeded search: a release that always crashes meets nodes that cannot take it at first. Whatever
 * has delayed a node, the release must reach no more nodes than without the delays. The checks count
 * the starts, and do not ask on what ground they were made.
 */
import { equal, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { hash } from '../../../../lib/core/trust/hash.ts'
import { withOldestVersion } from '../../../../lib/publisher/pack/older-nodes.ts'
import { quickPlan, stagesOf } from './quick-plan.ts'
import { SimulatedFleet, type SimulatedNode } from './simulated-fleet.ts'

/** Each returns the function that ends the delay. */
const delays: readonly ((node: SimulatedNode, release: Bytes) => () => void)[] = [
  (node, release) => change(node, { self: { ...node.self, skipped: [release] } }),
  (node) => change(node, { self: { ...node.self, hold: true } }),
  (node, release) => change(node, { quarantine: [{ release, why: 'host', retryAtMs: null }] }),
  (node) => change(node, { health: { loopedMs: null, isBad: false, isUnprobed: true } }),
  (node) => change(node, { off: true }),
  (node, release) => {
    node.self = { ...node.self, level: 'stage' }
    return () => void (node.self = { ...node.self, applied: [release] })
  }
]

function change(node: SimulatedNode, changes: Partial<SimulatedNode>): () => void {
  const before = Object.entries(node).filter(([key]) => key in changes)
  Object.assign(node, changes)
  return () => void Object.assign(node, Object.fromEntries(before))
}

/** So many failures without a success certainly block a stage. */
const blockingFailures = 4

interface Scenario {
  readonly members: number
  /** The members that an aborted release has left broken. */
  readonly broken?: number
  readonly plan: (nodes: number) => Policy
  /** How many members may start the release. Without a limit, the rule for a block applies. */
  readonly most?: number
}

const soloPlan = (nodes: number): Policy =>
  quickPlan(nodes, { shadow: { policy: 'prefer', wait: '1m' } })

const scenarios: readonly Scenario[] = [
  { members: 5, plan: (nodes) => compilePlan('auto', { nodes }), most: 1 },
  // No shadow run can pass, so two solo canaries go one after the other.
  { members: 24, plan: soloPlan, most: 2 },
  { members: 40, plan: (nodes) => quickPlan(nodes, { stages: stagesOf([50, 100], '8m') }) },
  // Two broken members, and then two healthy ones.
  { members: 24, broken: 10, plan: (n) => withOldestVersion(soloPlan(n), ['0.31.0']), most: 4 }
]

/** A node without an invite, which the pool does not know. */
export function addFollower(fleet: SimulatedFleet): SimulatedNode {
  const index = fleet.nodes.length
  const key = hash([Uint8Array.of(9, index)])
  const [member] = fleet.nodes
  const self = { ...member!.self, member: false }
  const follower = { ...member!, index, key, hex: toHex(key), self, attempts: [] }
  fleet.nodes.push(follower)
  return follower
}

function isEnrolled({ memory }: SimulatedNode): boolean {
  return Object.values(memory.runs).some(({ enrolments }) => enrolments.length > 0)
}

/** A member that took the release as its first install must leave it after an abort. */
function checkNewcomer(fleet: SimulatedFleet, release: Bytes, inService: Bytes): string | null {
  const node = fleet.nodes[0]!
  Object.assign(node, {
    running: release,
    previous: null,
    self: { ...node.self, canRestore: true }
  })
  fleet.control(release, { action: 'abort' })
  fleet.run(HOUR / 2, () => node.running !== release)
  if (equal(node.running!, inService)) return null
  return 'a member without a previous version does not install the release in service'
}

/** Returns the violation, or null. */
export function playDelays(seed: number): string | null {
  let draws = 0
  const below = (limit: number): number =>
    Buffer.from(hash([Buffer.from(`${seed} ${draws++}`)])).readUInt32LE() % limit
  const { members, broken = 0, plan, most } = scenarios[seed % scenarios.length]!
  const open = most === 1 && below(3) === 0
  const fleet: SimulatedFleet = new SimulatedFleet({
    nodes: members,
    open,
    behaves: (_, hex) => (hex === toHex(first) ? 'good' : 'crash'),
    shadows: () => 'unable'
  })
  for (const node of fleet.nodes) node.self = { daemon: '0.31.0' }
  const followers = open ? [] : [0, 1, 2].map(() => addFollower(fleet))
  const first = fleet.installFirst(plan(members), MINUTE + seed * SECOND)
  if (broken > 0) {
    const aborted = fleet.release(2, plan(members))
    fleet.control(aborted, { action: 'abort' })
    for (const node of fleet.nodes.slice(0, broken)) node.running = aborted
    fleet.run(MINUTE)
  }
  const release = fleet.release(3, plan(members))
  const ends = fleet.nodes
    .filter(() => below(3) === 0)
    .map((node) => ({
      atMs: fleet.nowMs + below(240) * SECOND,
      end: delays[below(delays.length)]!(node, release)
    }))
    .toSorted((a, b) => a.atMs - b.atMs)

  const starts = new Map<SimulatedNode, { atMs: number; isBlocked: boolean }>()
  const watch = (): boolean => {
    for (const node of fleet.nodes) {
      if (node.attempts.length === 0 || starts.has(node)) continue
      const failed = fleet.nodes.filter(({ ownUpgrade }) => ownUpgrade?.state === 'failed')
      starts.set(node, { atMs: fleet.nowMs, isBlocked: failed.length >= blockingFailures })
    }
    return false
  }
  for (const { atMs, end } of ends) {
    fleet.run(atMs - fleet.nowMs, watch)
    end()
    fleet.wake()
  }
  fleet.run(HOUR / 2, watch)

  if (followers.some((node) => starts.has(node))) return 'a follower starts the release'
  if (followers.some(isEnrolled)) return 'a follower enrols'
  if (starts.size === 0) return 'no member tries the release'
  if (most !== undefined && starts.size > most) return `${starts.size} members start it`
  if (most !== undefined) return checkNewcomer(fleet, release, first)
  // In a blocked stage, each further member waits for the first report of the one before.
  const isEarly = [...starts.values()].some(
    ({ atMs, isBlocked }, index, all) => isBlocked && atMs - all[index - 1]!.atMs < MINUTE
  )
  return isEarly ? 'members of a blocked stage start it together' : null
}
