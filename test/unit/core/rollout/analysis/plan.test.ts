import test from 'brittle'
import { readPolicyFile } from '../../../../../lib/core/rollout/plan/read-policy-file.ts'

const read = (analysis: unknown) => readPolicyFile({ plan: 'small', analysis }, { nodes: 3 }).policy

test('only a plan that requires data is held by older nodes', (t) => {
  t.alike(read({ policy: 'prefer' }).ext, [])
  t.alike(
    read({ split: 25, sticky: true }).ext.map(({ tag }) => tag),
    [132]
  )
  const [required] = read({ policy: 'require' }).ext
  t.is(required?.tag, 4)
  t.is(Buffer.from(required?.bytes ?? []).toString('hex'), '02fddc05fd8813fddc050a000000')
})

test('invalid settings are rejected with their path', async (t) => {
  const cases: readonly (readonly [unknown, RegExp])[] = [
    ['off', /analysis: must be an object/],
    [{ policy: 'required' }, /analysis.policy: must be one of/],
    [{ split: 0.5 }, /analysis.split: 0.5 is ambiguous/],
    [{ split: 100 }, /analysis.split: must be at most 50/],
    [{ split: 10, policy: 'off' }, /analysis.split: has no effect/],
    [{ sticky: true }, /analysis.sticky: needs/],
    [{ errors: { ratio: 0.5 } }, /analysis.errors.ratio: must be/],
    [{ latency: { margin: 10 } }, /analysis.latency.margin: must be a duration/],
    [{ metricMargins: { jobs: 1 } }, /analysis.metricMargins.jobs: unknown/]
  ]
  for (const [analysis, message] of cases) await t.exception(() => read(analysis), message)
})
