/** One-way changes of data, and the way of a node that cannot install the release in service. */
import test from 'brittle'
import type { Bytes } from '../../../../lib/core/base/bytes.ts'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import { releaseFacts } from '../../../../lib/core/problems/facts.ts'
import { listProblems } from '../../../../lib/core/problems/list.ts'
import { dataFormatExtension } from '../../../../lib/core/records/authority/data-format.ts'
import { inServiceExtension } from '../../../../lib/core/records/authority/release-extensions.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import { releasesToSeed } from '../../../../lib/core/rollout/outcome/in-service.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { waitingState } from '../../../../lib/net/replica/wait-reason.ts'
import { decode, minimal } from '../../../support/core/records/ota-json-samples.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'
import { makeArtifact } from '../../../support/core/statements.ts'
import { makeRow } from '../../../support/publisher/dashboard/samples.ts'

interface Step {
  readonly schema: number
  readonly from?: readonly number[]
  readonly daemon?: string
  readonly range?: Policy['targeting']['from']
}

const stateOf = (state: object) => decode({ ...minimal, state }).state

/** One node installs each release, while the other is off on the first. */
function channelOf(...steps: readonly Step[]) {
  const fleet = new SimulatedFleet({ nodes: 2 })
  const [member, absent] = [fleet.nodes[0]!, fleet.nodes[1]!]
  Object.assign(member, { self: { daemon: '9.0.0' } })
  Object.assign(absent, { self: { daemon: '0.31.0' }, off: true })
  const ids: Bytes[] = []
  for (const { schema, from = [], daemon = '', range = null } of steps) {
    const plan = compilePlan('fast', { nodes: 1 })
    const requires = { ...plan.targeting.requires, schemas: from, daemon }
    const policy = { ...plan, targeting: { ...plan.targeting, requires, from: range } }
    const ext = [
      ...inServiceExtension({ completed: ids.slice(-1), halted: [] }),
      ...dataFormatExtension(stateOf({ class: 'external', schema, oneWay: true }))
    ]
    const seq = ids.length + 1
    ids.push(fleet.release(seq, policy, { ext, artifacts: [makeArtifact(seq)] }))
    if (seq === 1) fleet.installed(ids[0]!)
    fleet.run(2 * MINUTE)
  }
  /** What the absent node decides with data of schema 1, once it has caught up on the news. */
  const decide = () => {
    Object.assign(absent, { off: false, self: { ...absent.self, hold: true } })
    fleet.run(2 * MINUTE)
    const input = fleet.inputOf(absent)
    const schema = absent.running === null ? null : 1
    return fleet.decide({ ...input, node: { ...input.node, staged: null, schema } })
  }
  return { fleet, ids, absent, decide }
}

test('oneWay needs a numbered format that the program converts itself', async (t) => {
  t.is(stateOf({ class: 'append-only', schema: 2, oneWay: true }).oneWay, true)
  t.absent('oneWay' in stateOf({ class: 'external', schema: 2 }))
  await t.exception(() => stateOf({ class: 'external', oneWay: true }), /requires state.schema/)
  await t.exception(() => stateOf({ class: 'none', schema: 1, oneWay: true }), /with class none/)
  await t.exception(
    () => stateOf({ class: 'snapshot', schema: 1, oneWay: true }),
    /with class snapshot/
  )
  await t.exception(() => stateOf({ class: 'external', schema: 1, oneWay: 'yes' }), /true or false/)
})

const second = { epoch: 1, seq: 2 }
const obstacles: Record<string, readonly Step[]> = {
  'the schema': [{ schema: 2, from: [1] }, { schema: 2 }, { schema: 3, from: [2] }],
  'a requirement': [{ schema: 1 }, { schema: 1, daemon: '8.0.0' }, { schema: 1, daemon: '8.0.0' }],
  'a range': [
    { schema: 1 },
    { schema: 1, range: { min: second, max: second } },
    { schema: 1, range: { min: second, max: { epoch: 1, seq: 3 } } }
  ]
}
for (const [name, steps] of Object.entries(obstacles)) {
  test(`a node takes the newest release that ${name} allows, and seeders keep it`, (t) => {
    const { fleet, ids, decide } = channelOf({ schema: 1 }, ...steps)
    t.alike(decide().act, { tag: 'fetch', release: ids[1]! })
    t.ok(releasesToSeed(fleet.trustState, 1).some(({ body }) => body.seq === 2))
  })
}

function firstInstall(steps: readonly Step[]) {
  const { fleet, absent, decide } = channelOf({ schema: 1 }, ...steps)
  absent.running = null
  const { about } = decide()
  return fleet.trustState.releases.find(({ id }) => toZ32(id) === toZ32(about!))?.body.seq
}

test('a new node takes an older release only if a range requires it', (t) => {
  t.is(firstInstall(obstacles['a range']!), 2)
  t.is(firstInstall(obstacles['a requirement']!), 4)
  t.is(firstInstall(obstacles['the schema']!), 4)
})

test('without a path, the reason that a node publishes names the missing step', (t) => {
  const { fleet, ids, decide } = channelOf({ schema: 1 }, ...obstacles['the schema']!)
  fleet.control(ids[1]!, { action: 'abort' })
  const { reason } = waitingState(decide().conditions, true)
  t.is(
    reason?.text,
    'requires state schema 2 or 3, this node has 1: r2 converts schema 1, but was aborted'
  )
})

test('a node that stays on an aborted conversion is a problem, whose remedy is a fix', (t) => {
  const { fleet, ids } = channelOf({ schema: 1 }, { schema: 2, from: [1] })
  const [one, two] = [toZ32(ids[0]!), toZ32(ids[1]!)]
  const problems = () => {
    const nodes = [makeRow('a', { release: two, state: 'running' })]
    const releases = releaseFacts(fleet.trustState, 'stable')
    const inService = { release: one, forMs: Infinity }
    const channel = { channel: 'stable', releases, rollout: null, inService, nodes }
    return listProblems({ channels: [channel] }).map(({ text, remedies }) => [
      text,
      remedies[0]?.command
    ])
  }
  t.alike(problems(), [])
  fleet.control(ids[1]!, { action: 'abort' })
  t.alike(problems(), [
    [
      'stays on r2, which was aborted: it has converted the data, and cannot go back',
      'ota-publish release DIR'
    ]
  ])
})
