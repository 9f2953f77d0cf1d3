import { toHex } from '../../base/bytes.ts'
import { PPM } from '../../base/units.ts'
import type { Shadows } from '../../crowd/panel/shadows.ts'
import type { Rollout } from '../../crowd/rollouts.ts'
import type { EvidenceDraft } from '../../records/evidence/evidence.ts'
import type { Run } from '../decide/memory.ts'
import { overlay } from './overlay.ts'
import { bandAt, standingOf, standstill, type Scene, type Standing } from './scene.ts'

/** Where so many operators run nodes, two failures must be of two of them. */
const operatorsMin = 5

/** What the first able nodes must have found before anybody cuts over, and what they did. */
type ShadowState = 'open' | 'failed' | 'passed' | 'unchecked'

/**
 * Shadow first (S115): the first able nodes of stage 1 try the release beside what they run, and
 * nobody cuts over before they have said how it went. Two failures are enough for a halt. Where
 * nobody could look it is `unchecked`, which is no pass: then one node goes alone.
 */
function shadowState(scene: Scene, run: Run): ShadowState {
  const { input, facts, alarm } = scene
  const { others } = facts.rollout.policy
  const seen = input.pool.shadows(facts.hex)
  if (isFailed(scene, seen)) return 'failed'
  const looked = seen.ok + seen.failed
  if (seen.ok > 0 && looked >= wanted(scene)) return 'passed'
  if (!alarm.reached(run.startMs + others.waitMs)) return 'open'
  return seen.ok > 0 ? 'passed' : 'unchecked'
}

/** Enough of the first shadows failed, as everybody sees it. */
export function hasFailedShadows(scene: Scene): boolean {
  return isFailed(scene, scene.input.pool.shadows(scene.facts.hex))
}

/** What comes after the shadows; the same run while they are under way. */
export function leaveShadow(
  scene: Scene,
  held: Run,
  fill: (run: Run, stage: number, nowMs: number) => Run
): Run {
  const { input, facts, alarm } = scene
  const { nowMs } = input
  const run = overlay(scene, held)
  if (standstill(scene) !== null) return run
  const { others, gate } = facts.rollout.policy
  const state = shadowState(scene, run)
  if (state === 'failed') {
    // open membership: evidence holds for a time, it never halts (S61)
    if (!input.pool.isOpen) return { ...run, phase: 'pending-halt', crossedMs: nowMs }
    if (!alarm.reached(run.startMs + gate.openHoldMs)) return run
    return { ...fill(run, 1, nowMs), solo: true, unchecked: true }
  }
  if (state === 'passed') return fill(run, 1, nowMs)
  // who comes late finds that others have begun
  const isBegun = input.pool.fold(facts.hex).n > 0
  if (!isBegun && (state === 'open' || others.shadow === 'require')) return run
  return { ...fill(run, 1, nowMs), solo: true, unchecked: true }
}

/**
 * Whether this node is to try the release in a shadow now. The bound on the places doubles with
 * each `settle`, so that nodes that are off or unable keep nobody waiting.
 */
export function isMyShadow(scene: Scene, run: Run, { u, seat, stage }: Standing): boolean {
  const { input, facts, alarm } = scene
  const { rollout, hex } = facts
  if (run.phase !== 'shadow' || run.stood || stage !== 1 || run.toldShadow === true) return false
  if (!input.self.member || seat === null || seat.issuedMs >= rollout.reportersBeforeMs)
    return false
  if (rollout.excluded.has(toHex(input.self.nodeKey))) return false
  const ticks = shadowTicks(rollout, u)
  if (!alarm.reached(run.startMs + ticks * rollout.policy.gate.settleMs)) return false
  return input.pool.lacksShadow(hex, u)
}

/** How many `settle` after the start of the shadows a place is reached. */
export function shadowTicks({ bands, policy }: Pick<Rollout, 'bands' | 'policy'>, u: bigint) {
  let bound = (BigInt(policy.others.first) << 64n) / BigInt(bands.nodes)
  let ticks = 0
  for (; bound <= u; bound *= 2n) ticks++
  return ticks
}

/** What this node found in its shadow, said once per resume. */
export function sayShadow(
  scene: Scene,
  run: Run
): { readonly run: Run; readonly say: readonly EvidenceDraft[] } {
  const { input, facts } = scene
  const found = input.node.shadowed ?? null
  const { id, resume } = facts.rollout
  const isOwn = found !== null && toHex(found.release) === facts.hex && found.resume === run.resume
  if (!isOwn || run.toldShadow === true) return { run, say: [] }
  const told = { ...run, toldShadow: true }
  const { u, stratum } = standingOf(scene)
  if (!input.self.member || !input.pool.lacksShadow(facts.hex, u)) return { run: told, say: [] }
  const { result, cause } = found
  const outcome = {
    arm: 'treated',
    stratum,
    dataMask: 0,
    result,
    cause,
    tries: 0,
    metrics: []
  } as const
  const body = { tag: 'outcome', outcome } as const
  const subject = id.slice(0, 16)
  return { run: told, say: [{ subject, stage: 0, interval: resume, seq: 1, ttlS: 0, body }] }
}

/** For people: what the shadows found, or that nobody could look. */
export function shadowText({ input, facts }: Scene, run: Run): string {
  const { ok, failed, unable, causes } = input.pool.shadows(facts.hex)
  const why = causes.length === 0 ? '' : ` (${causes.join(', ')})`
  const seen = `${ok} passed, ${failed} failed${why}, ${unable} could not look`
  if (facts.rollout.policy.others.shadow === 'off') return 'no shadows asked for'
  if (run.phase === 'shadow') return `first shadows: ${seen}`
  if (run.unchecked !== true) return ok > 0 ? `shadows: ${seen}` : 'shadows are over'
  return `unchecked, which is no pass: ${seen}${run.solo ? '; one node goes first, alone' : ''}`
}

function isFailed(scene: Scene, seen: Shadows): boolean {
  const { input, facts } = scene
  if (seen.failed < facts.rollout.policy.others.failures) return false
  if (seen.operators >= 2) return true
  const known = new Set(
    input.pool.members(input.nowMs).map(({ key }) => input.pool.seatOf(key)?.operator)
  )
  return known.size < operatorsMin
}

/** As many as the policy asks for, but no more than the first stage is likely to have. */
function wanted(scene: Scene): number {
  const { bands, policy } = scene.facts.rollout
  const expected = Math.round((bands.nodes * (bandAt(scene, 1)?.widthPpm ?? PPM)) / PPM)
  return Math.max(1, Math.min(policy.others.first, expected))
}
