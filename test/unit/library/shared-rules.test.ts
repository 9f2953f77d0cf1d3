/** One table for eligibility and one for quarantine, against a node and against the library. */
import test from 'brittle'
import { fromText } from '../../../lib/core/base/bytes.ts'
import { attempt, isOtaError } from '../../../lib/core/base/errors.ts'
import { VERSION } from '../../../lib/core/base/package-version.ts'
import { HOUR, MINUTE } from '../../../lib/core/base/units.ts'
import { migrateLibraryMemory } from '../../../lib/core/migrations/stored-json.ts'
import { isQuarantined } from '../../../lib/core/cutover/quarantine.ts'
import { decodeOtaJson } from '../../../lib/core/records/ota-json/decode.ts'
import type { Requirements } from '../../../lib/core/records/ota-json/requirements.ts'
import { withoutStages } from '../../../lib/core/rollout/plan/immediate-plan.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { checkEligibility, noLocalApp } from '../../../lib/host/deploy/spec/runspec.ts'
import { afterRetries, withFailure } from '../../../lib/library/subscribe/own-failures.ts'
import { installed, releaseA, releaseB } from '../../support/core/cutover/simulated-host.ts'
import { codeOf } from '../../support/error-code.ts'
import { onePlan, SimulatedSubscriber } from '../../support/library/simulated-subscriber.ts'

const { node } = process.versions
const facts = { platform: 'linux', arch: 'x64', node, daemon: VERSION }

/** Each has the requirement that is not met. */
const requirements: readonly (readonly [Requirements, string | null])[] = [
  [{ node: `>=${node}`, daemon: VERSION, os: ['darwin', 'linux'], arch: ['x64'] }, null],
  [{ node: '>=99' }, 'node'],
  [{ daemon: '99' }, 'daemon'],
  [{ os: ['win32'] }, 'os'],
  [{ arch: ['arm64', 'arm'] }, 'arch'],
  [{ installer: '1.9' }, null],
  [{ installer: '1.10.1' }, 'installer']
]

test('a node and the library agree on what they can run', async (t) => {
  for (const [requires, unmet] of requirements) {
    const name = JSON.stringify(requires)
    const ota = decodeOtaJson(fromText(JSON.stringify({ ota: 1, name: 'app', requires })))
    const refusal = attempt(() => checkEligibility(ota, noLocalApp, facts))
    t.is(isOtaError(refusal, 'NOT_ELIGIBLE'), unmet !== null && unmet !== 'installer', name)

    const program = await SimulatedSubscriber.create({ platform: 'linux-x64', installer: '1.10.0' })
    const { hub, subscription } = program
    const version = await hub.release('good', onePlan, { requires, isUnstated: true })
    await program.pass(HOUR, () => program.turns(version) > 0)
    const code = await codeOf(subscription.fetch(toZ32(version.id), '/simulated/app'))
    await program.pass(3 * MINUTE)
    t.alike(
      [code, subscription.notices().incompatible?.requirement ?? null, program.turns(version)],
      [unmet && 'NOT_ELIGIBLE', unmet, 1]
    )
    t.is(await program.disk.stat('/simulated/app').then(Boolean), unmet === null)
  }
})

type Step = 'fail' | 'complete' | 'resume' | 'wait'

/** Each has whether the release is quarantined after each step. A wait is 31 minutes. */
const failures: readonly (readonly [readonly Step[], string])[] = [
  [['fail', 'wait', 'wait'], 'yes yes yes'],
  [['fail', 'complete', 'fail', 'wait'], 'yes no yes yes'],
  [['complete', 'fail', 'wait', 'fail', 'wait'], 'no yes no yes yes'],
  [['fail', 'resume', 'fail', 'wait', 'complete'], 'yes no yes yes no'],
  [['resume', 'fail', 'wait'], 'no yes yes'],
  [['fail', 'complete', 'fail', 'resume', 'fail', 'wait'], 'yes no yes no yes no']
]

function onNode(steps: readonly Step[]): readonly boolean[] {
  const host = installed(releaseA)
  const release = releaseB
  return steps.map((step, index) => {
    const isCompleted = steps.slice(0, index + 1).includes('complete')
    const failure = { action: 'quarantine', reason: 'regression', isCompleted } as const
    if (step === 'fail') host.dispatch({ tag: 'analysis', release, ...failure })
    if (step === 'resume') host.dispatch({ tag: 'resume', release, by: 'quorum', retries: true })
    if (step === 'wait') host.advance(31 * MINUTE)
    if (isCompleted) host.dispatch({ tag: 'completed', release })
    return isQuarantined(host.state, release)
  })
}

function inLibrary(steps: readonly Step[]): readonly boolean[] {
  let state: Parameters<typeof afterRetries>[0] = { failed: [], quarantine: [], trial: null }
  const release = releaseB
  return steps.map((step, index) => {
    const count = (kind: Step) => steps.slice(0, index + 1).filter((one) => one === kind).length
    const [nowMs, resume] = [count('wait') * 31 * MINUTE, count('resume')]
    const isCompleted = count('complete') > 0
    if (step === 'fail')
      state = { ...state, ...withFailure(state, { release, resume, isCompleted }, nowMs) }
    const known = { nowMs, isCompleted: () => isCompleted, resumeOf: () => resume }
    state = afterRetries(state, known) ?? state
    return state.failed.includes(release)
  })
}

test('a node and the library agree on when a failed release is tried again', (t) => {
  for (const [steps, expected] of failures) {
    for (const play of [onNode, inLibrary]) {
      const results = play(steps).map((isOut) => (isOut ? 'yes' : 'no'))
      t.is(results.join(' '), expected, `${play.name}: ${steps.join(', ')}`)
    }
  }
})

test('a failure that an earlier library has stored ends too', (t) => {
  const known = { nowMs: 0, isCompleted: () => true, resumeOf: () => 0 }
  const older = migrateLibraryMemory(JSON.stringify({ failed: [releaseB], trial: null }))
  t.alike(afterRetries(JSON.parse(older) as Parameters<typeof afterRetries>[0], known)?.failed, [])
})

test('a resume gives a subscriber new turns, and its success counts', async (t) => {
  const program = await SimulatedSubscriber.create()
  const { hub, subscription } = program
  const version = await hub.release('good', onePlan)
  for (const turns of [1, 2]) {
    await program.pass(HOUR, () => program.turns(version) === turns)
    subscription.failed(toZ32(version.id), 'crash')
  }
  await program.pass(HOUR)
  t.is(program.turns(version), 2)
  await hub.resume(version)
  await program.pass(HOUR, () => program.turns(version) === 3)
  t.is(program.turns(version), 3)
  subscription.running(toZ32(version.id))
  await program.pass(HOUR)
  const reports = hub.pool.reporters(Buffer.from(version.id).toString('hex'))
  t.alike(
    reports.map(({ result }) => [result.kind, result.failures]),
    [['passed', 0]]
  )
})

test('a completion gives a subscriber another turn, unless retryFailed is false', async (t) => {
  for (const [options, turns] of [
    [{}, 2],
    [{ retryFailed: false }, 1]
  ] as const) {
    const program = await SimulatedSubscriber.create(options)
    const version = await program.hub.release('good', onePlan)
    await program.pass(HOUR, () => program.turns(version) === 1)
    program.subscription.running(toZ32(version.id))
    await program.pass(HOUR)
    program.subscription.failed(toZ32(version.id), 'migration')
    await program.pass(HOUR)
    t.is(program.turns(version), turns, JSON.stringify(options))
  }
})

test('a stated requirement needs no download, and a later release gets its turn', async (t) => {
  const program = await SimulatedSubscriber.create()
  const { hub, events } = program
  const version = await hub.release('good', onePlan, { requires: { installer: '2' } })
  await program.pass(10 * MINUTE)
  const event = events.findLast((one) => one.tag === 'release')
  const { release, ...unmet } = event!.incompatible!
  t.alike([release.label, unmet], ['1.0.2', { requirement: 'installer', needs: '2', has: '' }])
  const later = await hub.release('good', withoutStages(onePlan), { supersedes: version.id })
  await program.pass(HOUR, () => program.turns(later) > 0)
  t.alike([program.turns(version), program.turns(later)], [0, 1])
  t.absent(program.subscription.notices().incompatible)
})
