// Which steps between versions need approval, and where a node from another channel stands.
import test from 'brittle'
import * as fc from 'fast-check'
import { isSameMajorVersion } from '../../../../lib/core/base/version-order.ts'
import type { Release } from '../../../../lib/core/records/authority/release.ts'
import {
  approvalNeed,
  checkUpgradePath
} from '../../../../lib/core/rollout/eligibility/version-step.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { findStoredRelease } from '../../../../lib/core/trust/state/derive-state.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'
import { makeArtifact } from '../../../support/core/statements.ts'

const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 1 })

function signers() {
  const fleet = new SimulatedFleet({ nodes: 0 })
  let trees = 0
  const publish = (channel: string, seq: number, label: string, more: Partial<Release> = {}) => {
    fleet.nowMs += 1_000
    const artifacts = [makeArtifact(++trees)]
    const id = fleet.release(seq, policy, { channel, label, artifacts, ...more })
    return findStoredRelease(fleet.trustState, id)!
  }
  type Known = ReturnType<typeof publish>
  const need = (running: Known, next: Known, approvesMajor = false, previous?: Known) => {
    const installed = { running: running.id, previous: previous?.id ?? null, approvesMajor }
    return approvalNeed({ trustState: fleet.trustState, ...installed }, next)?.kind ?? null
  }
  return { fleet, publish, need }
}

test('a major version changes the first number other than zero, or has no number', (t) => {
  const same = ['1.2.3 1.9.0', 'v0.18.0 0.18.3.4', '2.0.0-rc1 2.0.0', '1.2 1.2.1+f3a9c1e']
  const major = ['1.9.0 2.0.0', '0.18.4 0.19.0', '0.0.1 0.0.2', '0.1.0 1.0.0', '1.0.0 10.0.0']
  const unnumbered = ['f3a9c1e f3a9c1e', '1.0.0 latest', '41 42', '2027-01-01 2027-01-02', ' ']
  const dates = ['2026.01.03 2026.11.04', 'v2026.01 v2026.11', '20260103.1 20260103.2']
  const hashes = ['0.0.0-abc1234 0.0.0-def5678', '0.0.0+abc1234 0.0.0+def5678']
  same.push('24.0.1 24.10.0', '1.2.3-abc1234 1.2.4-def5678')
  same.push('2026.1.3 2026.1.4', 'v2026.11 2026.11.1', '24.04.1 24.04.2')
  same.push('2026.1.3 2026.2.0', '2026.2.0 2026.2.1', '2026.2.0 2026.3.1')
  same.push('2024.0.1 2024.0.2', '2026.02.0 2026.02.1', '19.03.1 19.09.0', '2026.13.1 2026.14.2')
  same.push('v2026.1 v2026.2', '24.04 24.10', '26.04 26.04.1')
  same.push('2026.10 2026.11', '2026.9.3 2026.10', '200000.1.0 200000.2.0')
  same.push('0.0.0-1 0.0.0-2', '0.0.0-rc1 0.0.0')
  hashes.push('0.0.0-nightly.20260103 0.0.0-nightly.20260104', '0.0.0 0.0.0-2026-01-03')
  major.push('2026.12.3 2027.1.0')
  dates.push('2026.1.3 2026.2.1', '2026.11.03 2026.11.04', '2026.01.13 2026.01.14')
  dates.push('2026.11.14 2026.12.20', '26.01.03 26.11.04')
  for (const pair of [...same, ...major, ...unnumbered, ...dates, ...hashes]) {
    const [a = '', b = ''] = pair.split(' ')
    t.is(isSameMajorVersion(a, b), same.includes(pair), pair)
  }
})

test("the numbers of two channels never decide, and only the versions' order does", async (t) => {
  const version = fc.tuple(fc.nat(3), fc.nat(11))
  const seq = fc.integer({ min: 1, max: 9 })
  await fc.assert(
    fc.property(version, version, seq, seq, (own, next, ownSeq, nextSeq) => {
      const { publish, need } = signers()
      const running = publish('stable', ownSeq, own.join('.'))
      const isLower = next[0] < own[0] || (next[0] === own[0] && next[1] < own[1])
      return (
        need(running, publish('v1', nextSeq, next.join('.'))) === (isLower ? 'downgrade' : null)
      )
    }),
    { numRuns: 40 }
  )
  t.pass()
})

test('without version numbers, promoted files are as old as their first release', (t) => {
  const { publish, need } = signers()
  const [first, second] = [publish('edge', 1, 'b71d04c'), publish('edge', 2, 'f3a9c1e')]
  const promoted = publish('stable', 5, 'b71d04c', { artifacts: first.body.artifacts })
  t.is(need(second, promoted), 'downgrade')
  t.is(need(first, promoted, true), null, 'the same files are no step at all')
})

test('the return from a major version needs no approval', (t) => {
  const { publish, need } = signers()
  const [old, major] = [publish('stable', 1, '1.9.0'), publish('stable', 2, '2.0.0')]
  const rollback = { artifacts: old.body.artifacts, supersedes: major.id }
  const back = publish('stable', 3, '1.9.0', rollback)
  t.alike([need(old, major, true), need(old, major)], ['major', null])
  t.alike([need(major, old, true), need(major, back, true, old)], [null, null])
  t.is(need(major, publish('stable', 4, '1.9.1'), true, old), 'major')
})

test('a barrier and a range apply to a node from another channel by its version', (t) => {
  const { fleet, publish } = signers()
  publish('v1', 1, '1.0.0')
  const barrier = publish('v1', 2, '2.0.0')
  const targetings = [
    { barriers: [{ release: barrier.id, reason: '' }] },
    { from: { min: barrier.body, max: barrier.body } }
  ]
  const running = [
    publish('stable', 9, '1.5.0'),
    publish('beta', 1, '2.1.0'),
    publish('old', 2, '0.9')
  ]
  for (const targeting of targetings) {
    const limited = { ...policy, targeting: { ...policy.targeting, ...targeting } }
    const passes = running.map(({ id }) => {
      const origin = { trustState: fleet.trustState, running: id, channel: 'v1' }
      return checkUpgradePath(origin, limited).barrier.ok
    })
    t.alike(passes, [false, true, false])
  }
})
