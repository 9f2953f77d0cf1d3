/** Publishers before 0.30.0 end `--wait` only if the nodes report a stall. */
import test from 'brittle'
import { alloc } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { ReportedStall } from '../../../../lib/daemon/status/reported-stall.ts'
import { makeReport } from '../../../support/publisher/dashboard/samples.ts'

const release = alloc(32)
const faults = { unexplained: { release: toZ32(release) } }
const usual = { failing: 'other', phase: 'filling', canaries: 1, ageMs: 0, resume: 0 }

/** Returns a function that lets minutes pass, and then gives the reported phase. */
function openNode() {
  let [nowMs, now] = [0, usual]
  const reportOf = (who: string) =>
    makeReport({ rollout: { release, phase: now.phase }, ...(now.failing === who && { faults }) })
  const stall = new ReportedStall({
    ownKey: alloc(32),
    steadyMs: () => (nowMs += MINUTE),
    members: () => [{ key: alloc(32).fill(1), ageMs: now.ageMs, report: reportOf('other') }],
    resumeOf: () => now.resume
  })
  return (length: number, changes: Partial<typeof usual> = {}) => {
    now = { ...usual, ...changes }
    return Array.from({ length }, () => stall.rolloutOf(reportOf('own'), now.canaries)).at(-1)
      ?.phase
  }
}

test('the canary and its peers report a stall after ten minutes, until the failure ends', (t) => {
  for (const failing of ['own', 'other']) {
    const after = openNode()
    t.is(after(10, { failing }), 'filling')
    t.is(after(1, { failing }), 'stalled')
    t.is(after(1, { failing: 'none' }), 'filling')
    t.is(after(5, { failing, resume: 1 }), 'filling', 'a resume starts the time again')
  }
})

test('a failure that delays nothing is no stall', (t) => {
  t.is(openNode()(30, { canaries: 10 }), 'filling')
  t.is(openNode()(30, { ageMs: HOUR }), 'filling', 'its node is offline')
  for (const phase of ['completed', 'halted']) t.is(openNode()(30, { phase }), phase)
})
