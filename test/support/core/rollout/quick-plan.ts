import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'

/** The stages of a plan file. */
export function stagesOf(shares: readonly number[], bake: string, firstBake = bake) {
  return shares.map((share, index) => ({ share, bake: index === 0 ? firstBake : bake }))
}

/** A staged plan file with times of minutes instead of hours, and no shadow run. */
export const quickPlanFile = {
  plan: 'custom',
  stages: stagesOf([25, 50, 100], '8m'),
  prefetch: '1m',
  shadow: { policy: 'off' },
  gate: { settle: '5s', checkpoints: ['1m', '3m', '10m', '30m', '60m'] },
  deadlines: { migrate: '10s', start: '10s', shadow: '10s' }
}

export function quickPlan(nodes: number, overrides: object = {}): Policy {
  return readPolicyFile({ ...quickPlanFile, ...overrides }, { nodes }).policy
}

/** A three-stage plan with five-minute bakes and up to a week to fill each stage. */
export function fiveMinutePlan(nodes: number, overrides: object = {}): Policy {
  const file = {
    plan: 'custom',
    stages: [10, 50, 100].map((share) => ({ share, bake: '5m' })),
    shadow: { policy: 'off' },
    gate: { settle: '5s', checkpoints: ['1m', '4m', '10m', '30m', '60m'] },
    deadlines: { migrate: '10s', start: '10s', shadow: '10s' },
    ...overrides
  }
  return readPolicyFile(file, { nodes }).policy
}
