import test from 'brittle'
import { asHotfix } from '../../../../lib/core/rollout/plan/immediate-plan.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import {
  reviewFollowers,
  type FollowerFacts
} from '../../../../lib/publisher/review/follower-review.ts'
import { reviewPlan } from '../../../../lib/publisher/review/plan-review.ts'

const plan = (file: object = {}) => readPolicyFile(file, { nodes: 6 }).policy
const stretched = plan({ followerSpread: '3d' })

function review(total: number, facts: Partial<FollowerFacts> = {}) {
  const usual = { isFirst: false, isRollback: false, hasStopLimit: false }
  return reviewFollowers({ ...usual, policy: plan(), count: { total }, ...facts })
}

test('the review says when followers upgrade', (t) => {
  t.is(review(0).text, null)
  t.is(review(3, { isFirst: true }).text, null)
  t.is(review(3).text, '3 known, which upgrade within 3.8 min after the members')
  t.is(review(10_000).text, '10000 known, which upgrade within 33.8 min after the members')
  t.is(review(10_000, { isRollback: true }).durationMs, review(3).durationMs! + 300_000)
  t.ok(review(0, { policy: stretched }).text?.includes('within 3 d'))
  t.alike(review(10_000, { policy: stretched }).warnings, [])
  t.alike(reviewPlan(stretched, null).custom, [
    { path: 'followerSpreadMs', from: '0', to: '259200000' }
  ])
})

test('the review warns of followers that a setting does not cover', (t) => {
  const cases: [number, Partial<FollowerFacts>, RegExp | null][] = [
    [2, { hasStopLimit: true }, /maxUnavailable does not cover 2 nodes without an invite/],
    [0, { hasStopLimit: true }, null],
    [0, { hasStopLimit: true, count: null }, null],
    [0, { policy: stretched, count: null }, /followerSpread has no effect/],
    [500, { policy: asHotfix(stretched) }, null],
    [
      500,
      { policy: readPolicyFile({ plan: 'fast', jitter: 0 }, { nodes: 3 }).policy },
      /500 followers restart at nearly the same time/
    ],
    [20, { policy: asHotfix(plan()) }, null]
  ]
  for (const [total, facts, expected] of cases) {
    const text = review(total, facts).warnings.join('\n')
    t.ok(expected === null ? text === '' : expected.test(text), text)
  }
})
