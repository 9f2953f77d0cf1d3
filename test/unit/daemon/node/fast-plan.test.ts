import test from 'brittle'
import { fromText, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { withFastTimers } from '../../../../lib/host/deploy/spec/fast-timers.ts'
import {
  mergeRunSpec,
  noLocalApp,
  type LocalApp
} from '../../../../lib/host/deploy/spec/runspec.ts'
import { cutoverEvents } from '../../../../lib/daemon/node/cutover-events.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import type { Decision } from '../../../../lib/core/rollout/state/decision.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { admit } from '../../../../lib/core/trust/intake/admit.ts'
import { emptyTrustState } from '../../../../lib/core/trust/state/derive-state.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import {
  SimulatedHost,
  installed,
  upgrade,
  replay
} from '../../../support/core/cutover/simulated-host.ts'
import {
  foundNetwork,
  idOfStatement,
  makeRelease,
  signRelease,
  testNowMs
} from '../../../support/core/statements.ts'

const fast = { plan: 'fast' }
const policyOf = (plan: object) => readPolicyFile(plan, { nodes: 3 }).policy

/** The trial's length, the shadow and the egress check. */
function checksOf(plan: object, fields: object = {}, local: Partial<LocalApp> = {}): unknown[] {
  const json = { ota: 1, name: 'app', version: '1', start: ['app'], state: { class: 'none' } }
  const health = { probe: { alive: 1 } }
  const signed = decodeOtaJson(fromText(JSON.stringify({ ...json, health, ...fields })))
  const ota = withFastTimers(signed, policyOf(plan))
  const spec = mergeRunSpec({ release: 'r', ota }, { ...noLocalApp, ...local })
  return [spec.warmMs + spec.observeMs, spec.shadow.policy, spec.egress]
}

test('plan fast shortens the trial and omits preferred checks', (t) => {
  t.alike(checksOf(fast), [20 * SECOND, 'off', 'off'])
  t.alike(checksOf(fast, { handover: { warm: 1, observe: 2 } }), [3 * SECOND, 'off', 'off'])
  t.alike(checksOf({ shadow: { policy: 'off' } }), [11 * MINUTE, 'prefer', 'prefer'])
})

test('plan fast keeps the checks that the signers or the operator ask for', (t) => {
  const required = { shadow: { policy: 'require' }, network: { policy: 'require' } }
  t.alike(checksOf(fast, required).slice(1), ['require', 'require'])
  t.alike(checksOf({ ...fast, shadow: { policy: 'prefer' } }).slice(1), ['prefer', 'prefer'])
  t.alike(checksOf(fast, {}, { shadow: 'prefer' }).slice(1), ['prefer', 'off'])
  t.alike(checksOf(fast, {}, { phoneHome: 'require' }).slice(1), ['off', 'require'])
})

/**
 * A trust state with five releases: two with the default plan, then `small`, `fast` and the
 * default.
 */
function fiveReleases() {
  const network = foundNetwork()
  const statements = [{}, {}, { plan: 'small' }, fast, {}].map((plan, i) =>
    signRelease(network.id, makeRelease(network.id, { seq: i + 1, policy: policyOf(plan) }))
  )
  const trustState = [network.first, ...statements].reduce((state, statement) => {
    const verdict = admit(state, statement, testNowMs)
    return 'trustState' in verdict && verdict.trustState ? verdict.trustState : state
  }, emptyTrustState(network.id))
  const [first, running, slow, quick, paced] = statements.map(idOfStatement) as [
    Bytes,
    Bytes,
    Bytes,
    Bytes,
    Bytes
  ]
  return { trustState, first, running, slow, quick, paced }
}

test('a newer release under any plan ends the trial of a first install', (t) => {
  const { trustState, first, running, slow, quick, paced } = fiveReleases()
  const host = new SimulatedHost({})
  upgrade(host, toZ32(running))
  const eventsFor = (about: Bytes, halted: readonly Bytes[] = []) => {
    const decision = { act: { tag: 'wait' }, about, halted, completed: [] }
    return cutoverEvents(decision as unknown as Decision, host.state, trustState)
  }
  const keeps = (about: Bytes, halted?: readonly Bytes[]): boolean =>
    eventsFor(about, halted).some(({ tag }) => tag === 'keep')
  t.alike([keeps(slow), keeps(quick), keeps(paced)], [true, true, true])
  t.alike([keeps(first), keeps(running), keeps(slow, [slow])], [false, false, false])
  for (const event of eventsFor(slow)) host.dispatch(event)
  upgrade(host, toZ32(slow))
  t.is(host.serving, toZ32(slow))
  t.is(host.state.pointer?.prev?.release, toZ32(running), 'it can roll back')
})

test('a fast or paced release ends the trial of a completed one', (t) => {
  const { trustState, first, running, slow, quick, paced } = fiveReleases()
  const host = installed(toZ32(first))
  upgrade(host, toZ32(running))
  const decide = (release: Bytes, completed: readonly Bytes[]): string[] => {
    const act =
      host.state.op?.state === 'trial'
        ? { tag: 'wait' }
        : { tag: 'upgrade', release, ground: 'turn' }
    const decision = { act, about: release, halted: [], completed }
    const events = cutoverEvents(decision as unknown as Decision, host.state, trustState)
    for (const event of events) host.dispatch(event)
    return events.map(({ tag }) => tag)
  }
  t.alike(decide(quick, []), [], 'the rollout is still under way')
  t.absent(decide(slow, [running]).includes('keep'), 'another plan waits')
  const next = { act: { tag: 'wait' }, about: paced, halted: [], completed: [running] }
  const events = cutoverEvents(next as unknown as Decision, host.state, trustState)
  t.ok(
    events.some(({ tag }) => tag === 'keep'),
    'plan auto does not'
  )
  t.ok(decide(quick, [running]).includes('keep'))
  t.is(replay(host).op, null)
  t.alike([...decide(quick, []), ...decide(quick, [])], ['set-target', 'upgrade'])
  t.is(host.serving, toZ32(quick))
})

test('a paced release ends the trial of one whose rollout has given way to it', (t) => {
  const { trustState, first, running, paced } = fiveReleases()
  const host = installed(toZ32(first))
  upgrade(host, toZ32(running))
  const keeps = (fields: Partial<Decision>): boolean => {
    const decision = { act: { tag: 'wait' }, about: paced, halted: [], completed: [], ...fields }
    return cutoverEvents(decision as Decision, host.state, trustState).some(
      ({ tag }) => tag === 'keep'
    )
  }
  t.ok(keeps({ live: paced }))
  t.ok(keeps({ live: null, completed: [paced] }))
  t.absent(keeps({ live: running }), 'it is only queued')
  t.absent(keeps({ live: paced, halted: [running] }))
})

test('the return to the release in service does not wait for the trial of a stopped one', (t) => {
  const { trustState, first, running, slow } = fiveReleases()
  const host = installed(toZ32(running))
  upgrade(host, toZ32(slow))
  const keeps = (about: Bytes, halted: readonly Bytes[]): boolean => {
    const decision = { act: { tag: 'wait' }, about, halted, completed: [] }
    const events = cutoverEvents(decision as unknown as Decision, host.state, trustState)
    return events.some(({ tag }) => tag === 'keep')
  }
  t.alike([keeps(first, [slow]), keeps(first, []), keeps(slow, [slow])], [true, false, false])
})
