import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import {
  peerReplyFormat,
  progressReplyFormat
} from '../../../../lib/core/records/frames/peer-test.ts'
import { readingsMax } from '../../../../lib/core/records/ota-json/metrics-section.ts'
import { withRecalledMovements } from '../../../../lib/core/rollout/analysis/declared/movement.ts'
import {
  emptyCanary,
  recordWindow,
  type Canary
} from '../../../../lib/core/rollout/analysis/driver.ts'
import { emptySample } from '../../../../lib/core/rollout/analysis/sample.ts'
import { sealBytes } from '../../../../lib/core/trust/private/box.ts'
import { progressAnswer, progressReply } from '../../../../lib/daemon/node/peers/progress-reply.ts'

/** A node whose readings have had these values, one in each `stepMs`. */
function recorded(names: readonly string[], values: readonly number[], stepMs: number): Canary {
  return values.reduce((canary, sum, step) => {
    const metrics = new Map(names.map((name) => [name, { count: 1, sum, sumOfSquares: sum ** 2 }]))
    const samples = new Map([['old', { ...emptySample, metrics }]])
    return recordWindow(canary, { durationMs: stepMs, samples }, step * stepMs)
  }, emptyCanary)
}

function replyOf(names: readonly string[], { movements }: Canary, nowMs: number) {
  const declared = names.map(
    (name) => ({ name, bad: 'down', source: 'gauge', intervalMs: SECOND }) as const
  )
  return progressReply(declared, movements!, { isControl: true, startMs: 0, nowMs })
}

test('the bytes of a progress reply, which older nodes refuse', async (t) => {
  const canary = recorded(['h'], [500, 501, 501, 502], MINUTE)
  const bytes = progressReplyFormat.encode(replyOf(['h'], canary, 3 * MINUTE + 5 * SECOND)!)
  t.is(toHex(bytes), '040100010168010335303202057d')
  await t.exception(() => peerReplyFormat.decode(bytes))
})

test('a node says nothing about a gauge that also falls, or that the app no longer offers', (t) => {
  t.is(replyOf(['h'], recorded(['h'], [5, 8, 6, 9], MINUTE), 3 * MINUTE), null)
  t.is(replyOf(['h'], recorded(['h'], [5, 6, 7, 8], MINUTE), 10 * MINUTE), null)
})

test('the largest reply fits an answer', (t) => {
  const names = Array.from({ length: readingsMax }, (_, index) => `${index}`.padEnd(64, 'n'))
  const values = Array.from({ length: 80 }, (_, step) => -1.23456789012345e100 / (1 + step))
  const reply = replyOf(names, recorded(names, values, 9 * MINUTE), 712 * MINUTE)!
  t.is(reply.readings.length, readingsMax)
  t.ok(progressReplyFormat.encode({ ...reply, startS: 65_535 }).byteLength + sealBytes <= 2_048)
})

test("another node's value counts only if it is a finite number", (t) => {
  const readings = ['1e999', 'x', '7'].map((value) => ({ name: value, value, agesS: [9, 2] }))
  const answer = progressAnswer({ kind: 4, isControl: 0, startS: 0, readings })
  t.alike(
    [...answer.readings.values()],
    [null, null, 7].map((value) => ({ value, agesMs: [2_000, 9_000] }))
  )
})

test('the rises are recalled from a history that an older daemon stored', (t) => {
  const { movements, ...older } = recorded(['h'], [500, 501, 501, 502], 2 * MINUTE)
  t.alike(withRecalledMovements<Canary>(older).movements, movements)
  const current = recorded(['h'], [500, 501, 501, 502, 502, 503], 30 * SECOND)
  t.is(withRecalledMovements(current), current)
})
