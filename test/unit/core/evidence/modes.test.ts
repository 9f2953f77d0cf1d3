import test from 'brittle'
import { planRules, rulesOf } from '../../../../lib/core/evidence/modes.ts'
import {
  withHotfix,
  withImmediate,
  withLastingBlock,
  withReleaseCommand
} from '../../../../lib/core/records/authority/pace-extension.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'

const presets = (['auto', 'small', 'standard', 'intermittent', 'fast'] as const).flatMap((preset) =>
  [5, 40].map((nodes) => compilePlan(preset, { nodes }))
)
presets.push(compilePlan('auto', { nodes: 500 }))
const plans = presets.flatMap((policy) =>
  [policy.ext, withImmediate(policy.ext), withLastingBlock(policy.ext), withHotfix(policy.ext)].map(
    (ext) => ({
      ...policy,
      ext
    })
  )
)

function resolve(policy: Policy, isOpen: boolean) {
  return rulesOf({ input: { pool: { isOpen } }, facts: { rollout: { rules: planRules(policy) } } })
}

test('every rule differs between two modes', (t) => {
  const all = plans.flatMap((policy) => [resolve(policy, false), resolve(policy, true)])
  const names = Object.keys(all[0]!) as (keyof (typeof all)[number])[]
  t.alike(
    names.filter((name) => new Set(all.map((rules) => rules[name])).size < 2),
    []
  )
})

test('under no plan do the reports of an open network halt a rollout or speed it up', (t) => {
  const trusting = plans
    .map((policy) => resolve(policy, true))
    .filter((rules) => rules.trustsReports || rules.haltsAfterCompletion || rules.widensOnPasses)
  t.is(trusting.length, 0)
})

test('widen --all gives the rules of a plan that was signed as immediate', (t) => {
  for (const policy of presets) {
    const signed = planRules({ ...policy, ext: withImmediate(policy.ext) })
    t.alike(planRules(policy, { isWidenedToAll: true }), signed)
    t.absent(planRules(policy).isImmediate, 'and leaves the signed rules as they are')
  }
})

test('a release command keeps the first node first, even in an immediate rollout', (t) => {
  const ext = withImmediate([])
  t.absent(planRules({ ...presets[0]!, ext }).needsFirstSuccess)
  t.ok(planRules({ ...presets[0]!, ext: withReleaseCommand(ext) }).needsFirstSuccess)
})
