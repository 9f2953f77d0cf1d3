/** Says what the failure reports of some nodes show. */
import type { Reporter } from '../../evidence/reports/reporter.ts'
import type { DecideInput } from './input.ts'
import { nodeNames } from './node-names.ts'

/** Such a report names no symptom. An operator's rollback that gets stuck is reported in this way. */
export function isRejection({ live }: Reporter): boolean {
  return live.result === 'fail' && live.cause === 'taken-back'
}

export function failureText(input: DecideInput, nodes: readonly Reporter[]): string {
  const [failed, rejected] = [nodes.filter((node) => !isRejection(node)), nodes.filter(isRejection)]
  const parts = [
    ...(failed.length > 0 ? [`failed on ${nodeNames(input, failed)}`] : []),
    ...(rejected.length > 0 ? [`was rejected on ${nodeNames(input, rejected)}`] : [])
  ]
  return `it ${parts.join(', and ')}`
}
