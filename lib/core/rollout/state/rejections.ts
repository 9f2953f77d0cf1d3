/** Tells an operator's rejection of a release from its failure. */
import type { Reporter } from '../../evidence/reports/reporter.ts'
import type { DecideInput } from './input.ts'
import { namedNodes } from './node-names.ts'
import type { Wait } from './wait.ts'

/** Such a report names no symptom. An operator's rollback that gets stuck is reported in this way. */
export function isRejection({ result }: Reporter): boolean {
  return result.kind === 'failed' && result.finding === 'taken-back'
}

export function failureWait(input: DecideInput, nodes: readonly Reporter[]): Wait {
  const [failed, rejected] = [nodes.filter((node) => !isRejection(node)), nodes.filter(isRejection)]
  return { kind: 'failed', nodes: namedNodes(input, failed), rejected: namedNodes(input, rejected) }
}
