// A plan can make controls restart, so that failures caused by restarting affect both arms. A
// control enrols, restarts, and times its checkpoints from the restart.
import test from 'brittle'
import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { BaselineRestart } from '../../../../lib/core/rollout/state/input.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import {
  SimulatedFleet,
  type SimulatedNode
} from '../../../support/core/rollout/simulated-fleet.ts'

const file = {
  plan: 'custom',
  stages: [25, 50, 100].map((share) => ({ share, bake: '40m' })),
  jitter: 0,
  prefetch: '1s',
  shadow: { policy: 'off' },
  gate: { control: 'sham-restart', settle: '5s', checkpoints: ['1m', '3m', '10m', '30m', '60m'] }
}

/** Runs 40 nodes until the first stage of the second release opens. */
function startRollout(prepare: (fleet: SimulatedFleet) => void = () => undefined) {
  const fleet = new SimulatedFleet({ nodes: 40, latencyMs: 1_000 })
  const { policy } = readPolicyFile(file, { nodes: 40 })
  fleet.installed(fleet.release(1, policy))
  prepare(fleet)
  const release = fleet.release(2, policy)
  fleet.run(10 * MINUTE, () => fleet.nodes.some((node) => isControl(node, release)))
  return { fleet, release }
}

const enrolments = ({ memory }: SimulatedNode, release: Bytes) =>
  memory.runs[toHex(release)]?.enrolments ?? []
const isControl = (node: SimulatedNode, release: Bytes) =>
  enrolments(node, release).some(({ arm }) => arm === 'baseline')
const reportsBy = (fleet: SimulatedFleet, { index }: SimulatedNode) =>
  fleet.published.flatMap(({ node, atMs, draft: { body, stage } }) =>
    node === index && stage === 1 && (body.tag === 'enrol' || body.tag === 'outcome')
      ? [{ atMs, word: body.tag === 'enrol' ? 'enrol' : body.outcome.result }]
      : []
  )

test('a control enrols, restarts and times its checkpoints from the restart', (t) => {
  const { fleet, release } = startRollout()
  const control = fleet.nodes.find((node) => isControl(node, release))!
  t.alike(
    control.decision?.act,
    { tag: 'restart', release },
    'in the same decision as the enrolment'
  )
  t.alike(
    reportsBy(fleet, control).map(({ word }) => word),
    ['enrol']
  )
  fleet.run(5 * MINUTE)
  const { atMs } = control.restarted!
  t.is(enrolments(control, release)[0]?.sinceMs, atMs)
  const [, first] = reportsBy(fleet, control)
  t.alike([first?.word, first?.atMs], ['ok', atMs + MINUTE])
  t.ok(
    fleet.nodes.every((node) => isControl(node, release) === (node.restarted !== null)),
    'only controls restart'
  )
})

test('a baseline restarts once per stage and the rollout completes', (t) => {
  const { fleet, release } = startRollout()
  let restarts = 0
  const seen = new Map<SimulatedNode, BaselineRestart | null>()
  fleet.run(6 * HOUR, () => {
    for (const node of fleet.nodes) {
      if (seen.get(node) !== node.restarted && node.restarted !== null) restarts++
      seen.set(node, node.restarted)
    }
    return fleet.running(release) === 40
  })
  t.is(fleet.running(release), 40)
  const enrolled = fleet.nodes
    .flatMap((node) => enrolments(node, release))
    .filter(isRestartingControl)
  t.is(restarts, enrolled.length)
})

const isRestartingControl = ({ arm, restarts }: ReturnType<typeof enrolments>[number]) =>
  arm === 'baseline' && restarts === true

test('a failed restart counts as a control failure; a skipped one does not', (t) => {
  for (const state of ['failed', 'kept'] as const) {
    const { fleet, release } = startRollout()
    const control = fleet.nodes.find((node) => isControl(node, release))!
    control.restartMs = Infinity
    control.restarted = { atMs: fleet.nowMs, state, cause: 'health' }
    fleet.wake()
    fleet.run(2 * MINUTE)
    const results = reportsBy(fleet, control).map(({ word }) => word)
    t.alike(results, ['enrol', state === 'failed' ? 'fail' : 'ok'])
  }
})

test('a node that refuses restarts joins neither arm but still upgrades', (t) => {
  const { fleet, release } = startRollout(({ nodes }) => {
    for (const node of nodes) if (node.index % 4 === 0) node.self = { refusesRestart: true }
  })
  fleet.run(24 * HOUR, () => fleet.running(release) === 40)
  const refusing = fleet.nodes.filter(({ self }) => self.refusesRestart)
  t.ok(refusing.every((node) => reportsBy(fleet, node).length === 0 && node.restarted === null))
  t.is(fleet.running(release), 40)
})

test('a hold, pin, window or pause prevents the restart', (t) => {
  const { fleet, release } = startRollout()
  const control = fleet.nodes.find((node) => isControl(node, release))!
  control.restartMs = Infinity
  const acts = (self: SimulatedNode['self']) =>
    fleet.decide({ ...fleet.inputOf({ ...control, self }), nowMs: fleet.nowMs + SECOND }).act.tag
  t.is(acts({}), 'restart')
  t.is(acts({ hold: true }), 'wait')
  t.is(acts({ pinned: control.running }), 'wait')
  t.is(acts({ level: 'notify' }), 'wait')
  const windows = [{ days: 127, startMinute: 0, lengthMs: 10 * MINUTE, tz: 'UTC' }]
  const quiet = { urgentWaits: false, skipWindow: [], consent: 'none', jitterMs: 0 } as const
  const settings = { ...quiet, windows, zone: () => 0, holdText: '', unfit: [] }
  t.is(acts({ operatorPolicy: settings }), 'wait')
  fleet.control(release, { action: 'pause' })
  t.is(acts({}), 'wait')
})

/** The validation error for a plan with these overrides, or null. */
function planError(overrides: object): string | null {
  try {
    readPolicyFile({ ...file, ...overrides }, { nodes: 40 })
  } catch (error) {
    return isOtaError(error, 'POLICY_INVALID') ? error.message : String(error)
  }
  return null
}

test('sham-restart is rejected for parameter releases and the small plan', (t) => {
  t.is(planError({}), null)
  t.ok(planError({ kind: 'params' })?.includes('gate.control'))
  t.ok(
    planError({ plan: 'small', stages: [], gate: { control: 'sham-restart' } })?.includes('control')
  )
  t.ok(planError({ gate: { control: 'restart' } })?.includes('gate.control'))
})
