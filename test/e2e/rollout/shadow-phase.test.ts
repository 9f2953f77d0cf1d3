// Tests the shadow phase, in which a few nodes try a release in a sandbox before any cutover.
import test from 'brittle'
import { toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../lib/core/base/units.ts'
import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import { readPolicyFile } from '../../../lib/core/rollout/plan/read-policy-file.ts'
import {
  SimulatedFleet,
  type SimulatedNode,
  type SimulatedFleetOptions
} from '../../support/core/rollout/simulated-fleet.ts'
import { waitOfKind } from '../../../lib/core/rollout/state/wait.ts'

type ShadowResult = 'ok' | 'fail' | 'unable'

const nodes = 120

function policyWith(shadow: object): Policy {
  return readPolicyFile(
    {
      plan: 'custom',
      stages: [10, 50, 100].map((share, i) => ({ share, bake: i === 0 ? '8m' : '4m' })),
      undoSpread: '1m',
      shadow,
      gate: { settle: '5s', checkpoints: ['1m', '3m', '10m', '30m', '60m'] },
      deadlines: { migrate: '10s', start: '10s', shadow: '10s' }
    },
    { nodes }
  ).policy
}

interface Fixture {
  readonly fleet: SimulatedFleet
  readonly release: Bytes
}

/** Creates a fleet on the first release and publishes the second. */
function setup(shadow: object, options: Partial<SimulatedFleetOptions> = {}): Fixture {
  const fleet = new SimulatedFleet({ latencyMs: 4_000, nodes, ...options })
  fleet.installFirst(policyWith({ policy: 'off' }), MINUTE)
  return { fleet, release: fleet.release(2, policyWith(shadow)) }
}

const phaseOf = (node: SimulatedNode | undefined) => node?.decision?.view.phase

function shadowLine({ fleet }: Fixture): string {
  const lines = fleet.nodes[0]?.decision?.conditions ?? []
  return lines.find(({ id }) => id === 'shadow')?.text ?? ''
}

/** Yields the given shadow results in order, then repeats the last. */
function shadowResults(...results: readonly ShadowResult[]): (node: SimulatedNode) => ShadowResult {
  let at = 0
  return () => results[Math.min(at++, results.length - 1)] ?? 'ok'
}

const cutOver = ({ fleet }: Fixture) => fleet.nodes.filter(({ attempts }) => attempts.length > 0)

test('S115 no node cuts over until the first shadow runs pass', (t) => {
  const fixture = setup({ wait: '20m' })
  const { fleet, release } = fixture
  fleet.run(HOUR, () => phaseOf(fleet.nodes[0]) === 'filling')
  t.is(phaseOf(fleet.nodes[0]), 'filling')
  t.is(cutOver(fixture).length, 0, 'until the stage opened')
  t.alike(fleet.pool.shadows(toHex(release)), {
    ok: 5,
    failed: 0,
    unable: 0,
    operators: 0,
    causes: []
  })
  t.is(shadowLine(fixture), 'shadows: 5 passed, 0 failed, 0 could not run')
  fleet.run(10 * MINUTE)
  t.ok(cutOver(fixture).length > 5, 'the stage then opens without a solo canary')
})

test('S115 two failed shadows halt a release that no node ever ran', (t) => {
  const fixture = setup({ wait: '20m' }, { shadows: shadowResults('fail') })
  const { fleet, release } = fixture
  fleet.run(HOUR)
  t.alike(fleet.nodes[0]?.decision?.halted, [release])
  t.is(cutOver(fixture).length, 0)
  t.ok(fleet.pool.shadows(toHex(release)).failed >= 2)
})

test('S115 one failed shadow quarantines the release only on that node', (t) => {
  const fixture = setup({ wait: '20m' }, { shadows: shadowResults('fail', 'ok') })
  const { fleet, release } = fixture
  fleet.run(HOUR, () => fleet.running(release) >= 5)
  t.ok(fleet.running(release) >= 5)
  t.is(fleet.nodes.filter(({ quarantine }) => quarantine.length > 0).length, 1)
})

test('S115 if no node can run a shadow, a solo canary goes first', (t) => {
  const fixture = setup({ wait: '20m' }, { shadows: shadowResults('unable') })
  const { fleet } = fixture
  fleet.run(3 * MINUTE, () => cutOver(fixture).length > 0)
  fleet.run(2 * MINUTE)
  t.is(cutOver(fixture).length, 1, 'only one node until it has reported')
  t.ok(shadowLine(fixture).startsWith('unchecked, no shadow passed: 0 passed'), shadowLine(fixture))
  fleet.run(20 * MINUTE)
  t.ok(cutOver(fixture).length > 1)
  t.ok(shadowLine(fixture).startsWith('unchecked'), 'still marked unchecked')
})

const tries = (fleet: SimulatedFleet): number =>
  fleet.nodes.reduce((all, { attempts }) => all + attempts.length, 0)

/** Makes a node go silent after upgrading. */
function goSilent(node: SimulatedNode): 'good' {
  node.mute = true
  return 'good'
}

test('S115 the rollout stalls after two solo canaries fail or go silent', (t) => {
  const shadows = shadowResults('unable')
  const crashing = setup({ wait: '5m' }, { shadows, behaves: () => 'crash' })
  const silent = setup({ wait: '5m' }, { shadows, behaves: goSilent })
  for (const { fleet } of [crashing, silent]) {
    fleet.run(3 * MINUTE)
    t.is(tries(fleet), 1)
    fleet.run(4 * HOUR)
    t.is(tries(fleet), 2, 'only two nodes tried it')
    t.is(phaseOf(fleet.nodes[0]), 'stalled')
    const waits = fleet.nodes[0]?.decision?.view.waits ?? []
    t.is(waitOfKind(waits, 'solo-canaries-lost')?.count, 2)
  }
})

test('S115 a required shadow blocks the rollout if no node can run one', (t) => {
  const fixture = setup({ wait: '5m', policy: 'require' }, { shadows: shadowResults('unable') })
  fixture.fleet.run(4 * HOUR)
  t.is(cutOver(fixture).length, 0)
  t.is(phaseOf(fixture.fleet.nodes[0]), 'stalled')
})

test('S61 in an open network failed shadows hold for a time, and never halt', (t) => {
  const fixture = setup({ wait: '5m' }, { shadows: shadowResults('fail'), open: true })
  fixture.fleet.run(4 * HOUR)
  t.is(cutOver(fixture).length, 0)
  t.alike(fixture.fleet.nodes[0]?.decision?.halted, [])
})
