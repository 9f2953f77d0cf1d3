/** Lines that count nodes or show figures must not suggest what is not so. */
import test from 'brittle'
import { statusLines } from '../../../../lib/cli/publish/commands/status.ts'
import { countLine } from '../../../../lib/cli/publish/output/nodes.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { findStepFacts } from '../../../../lib/publisher/fleet/awaited-evidence.ts'
import {
  countNotServing,
  type ObservedRollout
} from '../../../../lib/publisher/fleet/rollout-state.ts'
import { lackingNodes } from '../../../../lib/publisher/release/lacking-nodes.ts'
import { makeFleet, makeRow } from '../../../support/publisher/dashboard/samples.ts'
import { figure } from '../../../../lib/core/rollout/analysis/usage.ts'

test('a revoked node is neither counted nor said to lack a release', (t) => {
  const nodes = [
    makeRow('web-1', { release: 'two', state: 'running' }),
    makeRow('web-2', { release: 'one', state: 'offline' }),
    makeRow('gone', { release: 'one', state: 'running', member: false, revoked: true })
  ]
  t.is(
    countLine(makeFleet('completed', nodes), nodes),
    '2 nodes: 1 running, 1 offline; not counted: 1 revoked'
  )
  t.alike(
    lackingNodes(nodes, ['two']).map(({ name }) => name),
    ['web-2']
  )
})

test('a figure keeps its whole part, so a height that rises does not look stalled', (t) => {
  t.alike(
    [3_500_012.4, 3_500_019.6, 1_234.5, 45.67, 0.01234, -45.67].map(figure),
    [3_500_012, 3_500_020, 1_235, 45.7, 0.012, -45.7]
  )
})

const app = (forMs: number) => ({
  release: 'two',
  faults: { app: { health: 'starting', forMs } }
})

test('a release is not in service on a node whose app is down', (t) => {
  const nodes = [
    makeRow('a', { release: 'two', state: 'running' }),
    makeRow('restarting', app(SECOND)),
    makeRow('hung', app(5 * MINUTE)),
    makeRow('crashed', { release: 'two', state: 'down' })
  ]
  const others = countNotServing({ nodes, release: 'two', scale: 1 } as unknown as ObservedRollout)
  const fleet = makeFleet('completed', nodes)
  const inService = { release: 'two', label: '2.0.0', running: 4, ...others }
  const lines = statusLines({
    ...fleet,
    rollouts: [{ ...fleet.rollouts[0]!, nodes: 4, inService }]
  })
  t.ok(
    lines.includes(
      'in service  2.0.0  two  on 2 of 4 nodes (and installed on 2 without a working app)'
    )
  )
})

test('no time is named while the node whose turn it is has no working app', (t) => {
  const nodes = [makeRow('restarting', app(SECOND)), makeRow('hung', app(5 * MINUTE))]
  const steps = nodes.map(({ key }) =>
    findStepFacts(nodes, 'three', { pending: new Set([key]), stage: null })
  )
  t.alike(
    steps.map(({ isInDoubt }) => isInDoubt),
    [false, true]
  )
})
