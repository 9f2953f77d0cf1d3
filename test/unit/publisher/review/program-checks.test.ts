import test from 'brittle'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import { withoutStages } from '../../../../lib/core/rollout/plan/immediate-plan.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { describeProgramJudging } from '../../../../lib/publisher/review/program-checks.ts'

const parse = (json: object) => decodeOtaJson(fromText(JSON.stringify(json)))
const otaJson = parse({ ota: 1, name: 'chat' })
const auto = compilePlan('auto', { nodes: 3 })
const always = 'crashes and reported failures'

/** One program for each value of `recordsErrors`. */
function describe(records: readonly (boolean | undefined)[], more: object = {}): readonly string[] {
  const nodes = records.map((recordsErrors) => ({
    kind: 'library' as const,
    ...(recordsErrors !== undefined && { recordsErrors })
  }))
  return describeProgramJudging({ otaJson, previous: otaJson, policy: auto, nodes, ...more })
}

test('the review names errors only where programs record and compare them', (t) => {
  t.alike(describe([true, true]), [`in 2 programs with the library, by ${always}, metric errors`])
  t.alike(describe([false, undefined]), [
    `in 2 programs with the library, only by ${always}`,
    "1 of 2 record no errors; to judge their work, call metric('errors', 0 or 1)"
  ])
  const policy = compilePlan('intermittent', { nodes: 1 })
  t.alike(describe([undefined], { policy }), [
    `in 1 program with the library, by ${always}, metric errors if they record it`
  ])
})

test('a plan that waits for no metric says so', (t) => {
  t.alike(describe([true], { policy: withoutStages(auto) }), [
    `in 1 program with the library, only by ${always}: this plan waits for no metric`
  ])
})

test('without known nodes, only a release that a node would not start may be for programs', (t) => {
  t.alike(describe([]), [
    `in programs with the library, by ${always}, metric errors if they record it`
  ])
  t.alike(
    describe([], {
      otaJson: parse({ ota: 1, name: 'web', start: ['./web'], state: { class: 'none' } })
    }),
    []
  )
  t.alike(describe([], { nodes: [{ kind: 'daemon' }] }), [])
  t.alike(describe([true], { previous: 'none' }), [], 'a first release')
})
