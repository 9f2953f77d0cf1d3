// A plan may ask its controls to restart what they run, so that what a restart alone adds is in
// both arms. They enrol first, restart then, and are as old as that restart.
import test from 'brittle'
import { toHex, type Bytes } from '../../lib/base/bytes.ts'
import { isOtaError } from '../../lib/base/errors.ts'
import { HOUR, MINUTE, SECOND } from '../../lib/base/units.ts'
import type { Restarted } from '../../lib/rollout/decide/input.ts'
import { readPolicyFile } from '../../lib/rollout/plan/file.ts'
import { World, type WorldNode } from './world.ts'

const file = {
  plan: 'custom',
  stages: [25, 50, 100].map((share) => ({ share, bake: '40m' })),
  jitter: 0,
  prefetch: '1s',
  shadow: { policy: 'off' },
  gate: { control: 'sham-restart', settle: '5s', checkpoints: ['1m', '3m', '10m', '30m', '60m'] }
}

/** Forty nodes of which the second release has just reached the first stage. */
function begun(prepare: (world: World) => void = () => undefined) {
  const world = new World({ nodes: 40, latencyMs: 1_000 })
  const { policy } = readPolicyFile(file, { nodes: 40 })
  world.installed(world.release(1, policy))
  prepare(world)
  const release = world.release(2, policy)
  world.run(10 * MINUTE, () => world.nodes.some((node) => isControl(node, release)))
  return { world, release }
}

const mineOf = ({ memory }: WorldNode, release: Bytes) => memory.runs[toHex(release)]?.mine ?? []
const isControl = (node: WorldNode, release: Bytes) =>
  mineOf(node, release).some(({ arm }) => arm === 'control')
const saidBy = (world: World, { index }: WorldNode) =>
  world.said.flatMap(({ node, atMs, draft: { body, stage } }) =>
    node === index && stage === 1 && (body.tag === 'enrol' || body.tag === 'outcome')
      ? [{ atMs, word: body.tag === 'enrol' ? 'enrol' : body.outcome.result }]
      : []
  )

test('a control enrols, restarts what it runs, and its age counts from there', (t) => {
  const { world, release } = begun()
  const control = world.nodes.find((node) => isControl(node, release))!
  t.alike(control.decision?.act, { tag: 'restart', release }, 'in the very decision that enrols')
  t.alike(
    saidBy(world, control).map(({ word }) => word),
    ['enrol']
  )
  world.run(5 * MINUTE)
  const { atMs } = control.restarted!
  t.is(mineOf(control, release)[0]?.sinceMs, atMs)
  const [, first] = saidBy(world, control)
  t.alike([first?.word, first?.atMs], ['ok', atMs + MINUTE])
  t.ok(
    world.nodes.every((node) => isControl(node, release) === (node.restarted !== null)),
    'whoever is treated is not restarted beside'
  )
})

test('it restarts once for a stage, and the rollout completes like any other', (t) => {
  const { world, release } = begun()
  let restarts = 0
  const seen = new Map<WorldNode, Restarted | null>()
  world.run(6 * HOUR, () => {
    for (const node of world.nodes) {
      if (seen.get(node) !== node.restarted && node.restarted !== null) restarts++
      seen.set(node, node.restarted)
    }
    return world.running(release) === 40
  })
  t.is(world.running(release), 40)
  const enrolled = world.nodes.flatMap((node) => mineOf(node, release)).filter(isDone)
  t.is(restarts, enrolled.length)
})

const isDone = ({ arm, restarts }: ReturnType<typeof mineOf>[number]) =>
  arm === 'control' && restarts === true

test('a restart that fails is a failed control; one that could not be is none', (t) => {
  for (const state of ['failed', 'kept'] as const) {
    const { world, release } = begun()
    const control = world.nodes.find((node) => isControl(node, release))!
    control.restartMs = Infinity
    control.restarted = { atMs: world.nowMs, state, cause: 'health' }
    world.wake()
    world.run(2 * MINUTE)
    const said = saidBy(world, control).map(({ word }) => word)
    t.alike(said, ['enrol', state === 'failed' ? 'fail' : 'ok'])
  }
})

test('who refuses is compared with nobody, and gets the release all the same', (t) => {
  const { world, release } = begun(({ nodes }) => {
    for (const node of nodes) if (node.index % 4 === 0) node.self = { refusesRestart: true }
  })
  world.run(24 * HOUR, () => world.running(release) === 40)
  const refusing = world.nodes.filter(({ self }) => self.refusesRestart)
  t.ok(refusing.every((node) => saidBy(world, node).length === 0 && node.restarted === null))
  t.is(world.running(release), 40)
})

test('hold, pin, window and pause keep a control from its restart', (t) => {
  const { world, release } = begun()
  const control = world.nodes.find((node) => isControl(node, release))!
  control.restartMs = Infinity
  const acts = (self: WorldNode['self']) =>
    world.decide({ ...world.inputOf({ ...control, self }), nowMs: world.nowMs + SECOND }).act.tag
  t.is(acts({}), 'restart')
  t.is(acts({ hold: true }), 'wait')
  t.is(acts({ pinned: control.running }), 'wait')
  t.is(acts({ level: 'notify' }), 'wait')
  const windows = [{ days: 127, startMinute: 0, lengthMs: 10 * MINUTE, tz: 'UTC' }]
  const quiet = { urgentWaits: false, skipWindow: [], consent: 'none', jitterMs: 0 } as const
  const wishes = { ...quiet, windows, zone: () => 0, holdText: '', unfit: [] }
  t.is(acts({ wishes }), 'wait')
  world.control(release, { action: 'pause' })
  t.is(acts({}), 'wait')
})

/** What a plan file with these fields is refused for; null: it is taken. */
function refusal(more: object): string | null {
  try {
    readPolicyFile({ ...file, ...more }, { nodes: 40 })
  } catch (error) {
    return isOtaError(error, 'POLICY_INVALID') ? error.message : String(error)
  }
  return null
}

test('it is refused where nobody would be compared', (t) => {
  t.is(refusal({}), null)
  t.ok(refusal({ kind: 'params' })?.includes('gate.control'))
  t.ok(
    refusal({ plan: 'small', stages: [], gate: { control: 'sham-restart' } })?.includes('control')
  )
  t.ok(refusal({ gate: { control: 'restart' } })?.includes('gate.control'))
})
