import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import { readPolicyFile } from '../../../lib/core/rollout/plan/read-policy-file.ts'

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
