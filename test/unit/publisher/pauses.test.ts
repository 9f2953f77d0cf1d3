/** The expected and the measured pause, from a node's status to the signer's terminal. */
import test from 'brittle'
import { fromText, toHex } from '../../../lib/core/base/bytes.ts'
import { decodeOtaJson } from '../../../lib/core/records/ota-json/decode.ts'
import { decodeStatusReport, encodeStatusReport } from '../../../lib/core/records/status-report.ts'
import {
  describeExpectedPause,
  describeMeasuredPause,
  measuredPause
} from '../../../lib/publisher/estimate/pauses.ts'
import { makeReport } from '../../support/publisher/dashboard/samples.ts'

const app = (more: object = {}) =>
  decodeOtaJson(fromText(JSON.stringify({ name: 'a', start: ['a'], health: '/up', ...more })))
const node = (stopsFirst: boolean, expectedMs: number | null) => ({
  pause: { stopsFirst, expectedMs, last: null }
})
const chosen = (kind: string) => app({ handover: { class: kind } })
const paused = (release: string, ms: number) => ({
  pause: { stopsFirst: true, expectedMs: ms, last: { release, ms } }
})

test('the pause of a node has fixed bytes', (t) => {
  const pause = { stopsFirst: true, expectedMs: 9, last: { release: 'abcdefgh', ms: 7 } }
  const encoded = encodeStatusReport(makeReport({ pause }))
  t.alike(decodeStatusReport(encoded).pause, pause)
  t.ok(toHex(encoded).includes('d80e0101090108616263646566676807'), 'tag 216, 14 bytes')
})

test('a review gives the pause that the nodes expect', (t) => {
  const where = 'where the running version must stop first'
  const nodes = [node(true, 20_400), node(true, 19_000), node(true, 900_000), node(false, 1), {}]
  t.is(describeExpectedPause(app(), nodes), `about 20 s on 3 nodes, ${where}; requests wait`)
  t.is(
    describeExpectedPause(app(), [node(true, null)]),
    `as long as the app needs to start on 1 node, ${where}; requests wait`
  )
  t.ok(describeExpectedPause(app(), [node(true, 90_000)])?.includes('requests fail'))
  t.is(describeExpectedPause(app(), [node(false, 20_000), {}]), null)
})

test('the handover that a release chooses outranks that of the running version', (t) => {
  t.is(describeExpectedPause(chosen('overlap'), [node(true, 5_000)]), null)
  t.ok(describeExpectedPause(chosen('exclusive'), [node(false, 5_000)])?.startsWith('about 5 s'))
})

test('the measured pause is the longest of that release', (t) => {
  const nodes = [paused('aaaaaaaa', 3_000), paused('aaaaaaaa', 21_200), paused('bbbbbbbb', 1e5), {}]
  const measured = measuredPause(nodes, 'a'.repeat(52))
  t.is(measured && describeMeasuredPause(measured), 'the app paused for up to 21 s on 2 nodes')
  t.is(measuredPause(nodes, 'c'.repeat(52)), null)
})
