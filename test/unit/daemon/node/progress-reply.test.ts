import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import {
  peerReplyFormat,
  progressReplyFormat
} from '../../../../lib/core/records/frames/peer-test.ts'
import { readingsMax } from '../../../../lib/core/records/ota-json/metrics-section.ts'
import { changeOf } from '../../../../lib/core/rollout/analysis/checks/declared/usual-progress.ts'
import { valueAt } from '../../../../lib/core/rollout/analysis/checks/declared/peer-progress.ts'
import {
  emptyCanary,
  recordWindow,
  type Canary
} from '../../../../lib/core/rollout/analysis/driver.ts'
import { emptySample } from '../../../../lib/core/rollout/analysis/sample.ts'
import { sealBytes } from '../../../../lib/core/trust/private/box.ts'
import { progressAnswer, progressReply } from '../../../../lib/daemon/node/peers/progress-reply.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'

/** A node whose readings have had these values, one in each `stepMs`. */
function recorded(names: readonly string[], values: readonly number[], stepMs: number): Canary {
  return values.reduce((canary, sum, step) => {
    const metrics = new Map(names.map((name) => [name, { count: 1, sum, sumOfSquares: sum ** 2 }]))
    const samples = new Map([['old', { ...emptySample, metrics }]])
    return recordWindow(canary, { durationMs: stepMs, samples }, step * stepMs)
  }, emptyCanary)
}

function replyOf(names: readonly string[], canary: Canary, nowMs: number, progress?: boolean) {
  const declared = names.map(
    (name) => ({ name, bad: 'down', source: 'gauge', intervalMs: SECOND, progress }) as const
  )
  return progressReply(declared, canary, { isControl: true, startMs: 0, nowMs })
}

test('the bytes of a progress reply, which older nodes refuse', async (t) => {
  const canary = recorded(['h'], [7_500, 7_501, 7_501, 7_502], MINUTE)
  const bytes = progressReplyFormat.encode(replyOf(['h'], canary, 3 * MINUTE + 5 * SECOND)!)
  t.is(toHex(bytes), '040100010168010b3530323030303030302f3302057d')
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

test("another node's value counts only as last digits, or as the finite number of version 0.31.0", (t) => {
  const texts = ['1e999', 'x', '1/999', '-1/3', '7', '250000000/3']
  const readings = texts.map((value) => ({ name: value, value, agesS: [9, 2] }))
  const answer = progressAnswer({ kind: 4, isControl: 0, startS: 0, readings })
  const valid = [
    { modulus: Infinity, remainder: 7 },
    { modulus: 1_000, remainder: 250 }
  ]
  t.alike(
    [...answer.readings.values()],
    [null, null, null, null, ...valid].map((position) => ({ position, agesMs: [2_000, 9_000] }))
  )
})

const rising = (first: number, gain: number): Canary =>
  recorded(
    ['h'],
    Array.from({ length: 20 }, (_, step) => first + step * gain),
    MINUTE
  )

test('a reply is the same for values that differ only in their leading digits', (t) => {
  for (const [gain, modulus] of [
    [1, 1e3],
    [30, 1e4],
    [5e6, 1e9]
  ] as const) {
    const [one, other] = [50, 7_319].map((leading) =>
      replyOf(['h'], rising(leading * modulus + 40, gain), 19 * MINUTE)
    )
    t.alike(one, other)
    t.ok(Number.isNaN(Number(one!.readings[0]!.value)), 'version 0.31.0 reads no value in it')
  }
})

test('a node with a nearby value restores the rest, and never a higher value than the true one', (t) => {
  const random = new SeededRandom(1)
  const wrong = Array.from({ length: 200 }, () => {
    const [gain, first] = [Math.ceil(1e6 ** random.next() / 10), Math.floor(1e9 ** random.next())]
    const value = first + 19 * gain
    const { position } = progressAnswer(
      replyOf(['h'], rising(first, gain), 19 * MINUTE)!
    ).readings.get('h')!
    const restored = valueAt(position, position!.modulus, value - 100 * gain * random.next() - 1)!
    return changeOf(value, restored) > 0 || value - restored > 0.5 ? { first, gain, restored } : []
  })
  t.alike(wrong.flat(), [])
})

test('no digits are sent of a gauge that has not risen, and nothing of one that is no progress', (t) => {
  t.alike(replyOf(['h'], rising(50_040, 0), 19 * MINUTE)?.readings, [
    { name: 'h', value: null, agesS: [] }
  ])
  t.is(replyOf(['h'], rising(50_040, 1), 19 * MINUTE, false), null)
})
