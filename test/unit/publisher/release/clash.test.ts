/** Publishers whose releases share a number, against nodes that run the real decision. */
import test from 'brittle'
import { equal } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { type Release, treesKey } from '../../../../lib/core/records/authority/release.ts'
import { channelReleases } from '../../../../lib/core/rollout/state/release-facts.ts'
import { compilePlan, withFixes } from '../../../../lib/core/rollout/plan/presets.ts'
import { findStoredRelease } from '../../../../lib/core/trust/state/derive-state.ts'
import type { KnownRelease } from '../../../../lib/core/trust/state/known-statement.ts'
import { clashStep, findClash, renumber } from '../../../../lib/publisher/release/clash.ts'
import { rolledBackBy } from '../../../../lib/core/rollout/plan/rollback-release.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'
import { makeArtifact, makeRelease } from '../../../support/core/statements.ts'

function createFleet(nodes: number) {
  const fleet = new SimulatedFleet({ nodes })
  const policy = compilePlan('small', { nodes: Math.max(1, nodes) })
  fleet.installFirst(policy, SECOND)
  const draft = (seq: number, build: number, fields: Partial<Release> = {}): Release => {
    const release = makeRelease(fleet.network.id, { seq, policy, artifacts: [makeArtifact(build)] })
    return { ...release, head: { ...release.head, issuedMs: fleet.nowMs + build }, ...fields }
  }
  const publish = (body: Release): KnownRelease => {
    const id = fleet.release(body.seq, body.policy, body)
    return findStoredRelease(fleet.trustState, id)!
  }
  const knowledge = () => ({ trustState: fleet.trustState, pool: fleet.pool, nowMs: fleet.nowMs })
  const clashOf = (release: KnownRelease) => findClash({ ...knowledge(), release, outcome: null })
  return { fleet, draft, publish, knowledge, clashOf }
}

interface Job {
  /** Signed, and on its way to the fleet. */
  sent: { readonly body: Release; readonly arrivesMs: number } | null
  release: KnownRelease | null
  heardMs: number | null
  isAdopted?: boolean
  /** A job without `--wait` leaves once it has published. */
  readonly stays: boolean
  readonly canSign: boolean
  end: 'left' | 'report' | 'replaced' | null
}

/** Returns the rule that the history breaks, or null. */
function play(seed: number): string | null {
  const random = new SeededRandom(seed)
  const pick = <T>(...items: T[]): T => items[Math.floor(random.next() * items.length)]!
  const { fleet, draft, publish, knowledge, clashOf } = createFleet(pick(1, 2, 4))
  const send = (body: Release) => ({
    body: { ...body, notes: String(random.next()) },
    arrivesMs: fleet.nowMs + pick(0, 0, SECOND, 5 * SECOND, 25 * SECOND, 2 * MINUTE)
  })
  const jobs = Array.from({ length: pick(2, 2, 3, 4) }, (_, i): Job => {
    // The first job can repair. A job that has heard of another takes the number after it.
    const body = draft(i === 2 ? pick(2, 3) : 2, pick(2 + i, 2 + i, 2))
    const [stays, canSign] = [i === 0 || body.seq === 3, i === 0 || body.seq === 3].map(
      (isSure) => isSure || pick(true, true, false)
    )
    const state = { release: null, heardMs: null, end: null }
    return { ...state, sent: send(body), stays: stays!, canSign: canSign! }
  })
  for (let second = 0; second < 15 * 60; second++) {
    for (const job of jobs) {
      if (job.sent !== null && fleet.nowMs >= job.sent.arrivesMs) {
        Object.assign(job, {
          release: publish(job.sent.body),
          sent: null,
          heardMs: null,
          isAdopted: false
        })
        if (!job.stays) job.end = 'left'
      }
      const { release, canSign, isAdopted = false } = job
      if (release === null || job.sent !== null || job.end !== null) continue
      const clash = clashOf(release)
      job.heardMs = clash && (job.heardMs ?? fleet.nowMs)
      if (clash === null) continue
      const step = clashStep(clash, {
        release,
        canSign,
        isAdopted,
        knownForMs: fleet.nowMs - job.heardMs!
      })
      if (step.tag === 'republish') job.sent = send(renumber(knowledge(), release, clash))
      else if (step.tag === 'follow')
        Object.assign(job, { release: step.release, heardMs: null, isAdopted: true })
      else if (step.tag !== 'wait') job.end = step.tag
    }
    fleet.run(SECOND)
  }
  const [newest, before] = fleet.trustState.releases
  fleet.run(3 * HOUR, () => fleet.running(newest!.id) === fleet.nodes.length)
  // Nobody is left to settle a clash if its publishers have all left or cannot sign.
  const isAbandoned = jobs.every(({ end }) => end !== null)
  if (newest!.body.seq === before!.body.seq) return isAbandoned ? null : 'a job waits for ever'
  if (jobs.some(({ sent }) => sent !== null)) return 'jobs keep publishing'
  if (fleet.running(newest!.id) < fleet.nodes.length) return 'nodes lack the newest release'
  const isLie = ({ end, release }: Job) => end === 'replaced' && equal(release!.id, newest!.id)
  if (jobs.some(isLie)) return 'the release in service is reported as replaced'
  const waiting = jobs.filter(({ end }) => end === null)
  return waiting.length > 0 ? null : 'no job follows the release in service'
}

test('simultaneous jobs end with one build in service', (t) => {
  const first = 1_000 * Number(process.env['TEST_SEED'] ?? 1)
  const seeds = Array.from(
    { length: Number(process.env['TEST_CLASHES'] ?? 15) },
    (_, i) => first + i
  )
  t.alike(
    seeds.flatMap((seed) => [play(seed)].flatMap((rule) => (rule ? `${seed}: ${rule}` : []))),
    []
  )
})

test('a rollback goes first, then the later draft, and the others wait their turn', (t) => {
  const { draft, publish, clashOf } = createFleet(0)
  const bad = publish(draft(2, 2))
  const [rollback, early, late] = [draft(3, 1, { supersedes: bad.id }), draft(3, 3), draft(3, 4)]
  const all = [rollback, late, early].map(publish)
  const stepsAt = (knownForMs: number): string =>
    all
      .map((release) => clashStep(clashOf(release)!, { release, knownForMs, canSign: true }).tag)
      .join()
  t.is(stepsAt(0), 'wait,wait,wait')
  t.is(stepsAt(5 * SECOND), 'republish,wait,wait')
  t.is(stepsAt(30 * SECOND), 'republish,republish,wait')
})

test('a job that cannot sign, or whose release is stopped, reports at once', (t) => {
  const { fleet, draft, publish, knowledge, clashOf } = createFleet(0)
  const [release, paused, braked] = [2, 3, 4].map((build) => publish(draft(2, build)))
  const step = (known: KnownRelease, canSign: boolean) =>
    clashStep(clashOf(known)!, { release: known, knownForMs: 0, canSign }).tag
  fleet.control(paused!.id, { action: 'pause' })
  fleet.brake(braked!.id, HOUR)
  t.alike(
    [step(release!, false), step(paused!, true), step(braked!, true)],
    ['report', 'report', 'report']
  )
  t.is(findClash({ ...knowledge(), release: release!, outcome: 'halted' }), null, 'it has ended')
})

test('a rollback that is published again is still that rollback, with a valid plan', (t) => {
  const { fleet, draft, publish, knowledge } = createFleet(0)
  const bad = publish(draft(2, 2))
  const policy = withFixes(compilePlan('urgent', { nodes: 500 }))
  const rollback = publish(draft(3, 1, { fixes: bad.id, policy }))
  const rival = publish(draft(3, 3))
  for (const awaited of [null, rival, rollback]) {
    const again = publish(renumber(knowledge(), rollback, { awaited }))
    t.is(treesKey(again.body.artifacts), treesKey(rollback.body.artifacts))
    t.alike(rolledBackBy(fleet.trustState, again), bad.id)
    t.is(channelReleases(fleet.trustState, 'stable').at(-1)?.invalid, null)
  }
})
