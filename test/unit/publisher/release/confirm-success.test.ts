/** What `--wait` says about nodes before it exits 0. */
import test from 'brittle'
import { noop } from '../../../../lib/core/base/noop.ts'
import { HOUR, SECOND } from '../../../../lib/core/base/units.ts'
import { readReleasedReason } from '../../../../lib/core/records/released-sentences.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { confirmSuccess } from '../../../../lib/publisher/release/confirm-success.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'
import { makeRow } from '../../../support/publisher/dashboard/samples.ts'
import { DrivenClock } from '../../../support/clocks.ts'

type Arguments = Parameters<typeof confirmSuccess>

test('a success names nodes by their newest report, and those that peers forgot', async (t) => {
  const keepAlive = setInterval(noop, 1_000)
  t.teardown(() => clearInterval(keepAlive))
  const fleet = new SimulatedFleet({ nodes: 3 })
  fleet.release(1, compilePlan('fast', { nodes: 3 }))
  const release = fleet.trustState.releases[0]!
  const forgotten = makeRow('forgotten', { kind: null, state: 'offline', ageMs: HOUR })
  let reads = 0
  const read = () => {
    const answer = ++reads < 3 ? { state: 'running', ageMs: HOUR } : { state: 'down', ageMs: 0 }
    const held = Array.from({ length: 11 }, (_, i) => makeRow(`held${i}`, { ageMs: 0 }))
    const nodes = [makeRow('web', { release: toZ32(release.id), ...answer }), forgotten, ...held]
    return { nodes, sample: false, atMs: fleet.nowMs }
  }
  const observer = {
    nodes: { read, isComplete: true },
    outcomeOf: () => 'completed',
    poll: ({ nodes }: ReturnType<typeof read>) => [
      { channel: 'stable', release, state: 'completed', nodeRows: nodes }
    ]
  }
  const publisher = { clock: { ...realClock(), steadyMs: () => 0 } }
  const warnings: string[] = []
  const out = { warn: (text: string) => warnings.push(text) }
  const { code, lacking } = (await confirmSuccess(
    { out, signal: new AbortController().signal } as unknown as Arguments[0],
    { publisher, observer, peer: { gossip: null, pool: fleet.pool } } as unknown as Arguments[1],
    release,
    { result: 'completed', code: null, message: '', summary: '', lacking: [] }
  ))!
  const names = lacking.map(({ name }) => name)
  t.is(code, null)
  t.alike(
    names.filter((name) => !name.startsWith('held')),
    ['web', 'forgotten']
  )
  t.is(names.length, 13)
  t.ok(/forgotten \(offline, last seen .+ ago\)/.test(warnings.join()))
  for (const name of names) t.ok(warnings.join().includes(name), name)
})

test('a success waits for a verdict, and warns of no follower', async (t) => {
  const fleet = new SimulatedFleet({ nodes: 1 })
  fleet.release(1, compilePlan('fast', { nodes: 1 }))
  const release = fleet.trustState.releases[0]!
  const nodes = [
    makeRow('web', { release: toZ32(release.id), ageMs: 0 }),
    makeRow('stranger', { member: false, follower: true, ageMs: 0 })
  ]
  const observer = {
    nodes: { read: () => ({ nodes, sample: false, atMs: fleet.nowMs }), isComplete: true },
    outcomeOf: () => 'completed',
    poll: () => [{ channel: 'stable', release, state: 'completed', nodeRows: nodes }]
  }
  const clock = new DrivenClock()
  const completed: string[] = []
  const pool = {
    reporters: () => [{ hex: 'web' }],
    presence: new Map([['web', {}]]),
    finalVerdicts: () => ({ completed })
  }
  const publisher = { clock, disk: { read: () => Promise.resolve(null) }, paths: { home: 'home' } }
  const warnings: string[] = []
  const out = { warn: (text: string) => warnings.push(text) }
  const result = confirmSuccess(
    { out, signal: new AbortController().signal } as unknown as Arguments[0],
    { publisher, observer, peer: { gossip: null, pool } } as unknown as Arguments[1],
    release,
    { result: 'completed', code: null, message: '', summary: '', lacking: [] }
  ).then((verdict) => [completed.length, verdict?.lacking.map(({ name }) => name)])
  await clock.drive(5 * SECOND)
  completed.push('web')
  await clock.drive(SECOND)
  t.alike(await result, [1, ['stranger']])
  t.alike(warnings, [])
})

const failed = (name: string, text: string) => {
  const reason = readReleasedReason({ code: 'QUARANTINED', text, exitCode: null, signal: null })
  return makeRow(name, { state: 'failed', version: '1.1.0', reason, ageMs: 0 })
}

test('an outage that has delayed a node is not called a host fault', async (t) => {
  const fleet = new SimulatedFleet({ nodes: 3 })
  fleet.release(1, compilePlan('fast', { nodes: 3 }))
  const release = fleet.trustState.releases[0]!
  const nodes = [
    makeRow('web-1', { release: toZ32(release.id), ageMs: 0 }),
    failed('web-2', 'host fault: the previous version was already unhealthy'),
    failed('web-3', 'host fault: the disk was full')
  ]
  const observer = {
    nodes: { read: () => ({ nodes, sample: false, atMs: fleet.nowMs }), isComplete: true },
    outcomeOf: () => 'completed',
    poll: () => [{ channel: 'stable', release, state: 'completed', nodeRows: nodes }]
  }
  const clock = new DrivenClock()
  const publisher = { clock, disk: { read: () => Promise.resolve(null) }, paths: { home: 'home' } }
  const warnings: string[] = []
  const out = { warn: (text: string) => warnings.push(text) }
  const result = confirmSuccess(
    { out, signal: new AbortController().signal } as unknown as Arguments[0],
    { publisher, observer, peer: { gossip: null, pool: fleet.pool } } as unknown as Arguments[1],
    release,
    { result: 'completed', code: null, message: '', summary: '', lacking: [] }
  )
  await clock.drive(5 * SECOND)
  t.alike(
    (await result)?.lacking.map(({ state }) => state),
    ['failed', 'failed']
  )
  const [outage = '', disk = ''] = warnings
  t.ok(/by web-2 yet \(still on 1.1.0: .*as in an outage.*will try again/.test(outage), outage)
  t.absent(/host fault|failed/.test(outage))
  t.ok(disk.endsWith('by web-3 (failed, on 1.1.0: host fault: the disk was full)'), disk)
})
