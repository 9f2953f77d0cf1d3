/** Derives how a change of variables is going from what the servers report. */
import { equal } from '../../core/base/bytes.ts'
import type { TrialReport } from '../../core/evidence/change-trials.ts'
import type { StatusReport } from '../../core/records/status-report.ts'
import type { VariableChange } from '../../core/records/authority/variables.ts'
import type { JudgedChange } from '../../core/variables/current.ts'
import type { Verdict } from '../../core/variables/verdict.ts'

/** A member of the channel that is online, runs an app and is new enough. */
export interface Server {
  readonly key: Uint8Array
  readonly name: string
  readonly report: Pick<StatusReport, 'variables' | 'faults'>
}

export interface ChangeProgress {
  readonly state: 'waiting' | 'reverting' | 'applied' | 'partly-applied' | 'overridden' | 'failed'
  /** The names of the servers whose app has the values. */
  readonly applied: readonly string[]
  readonly trying: readonly string[]
  /** Those whose own settings give the names other values. */
  readonly overriding: readonly string[]
  /** Those that will not get them by themselves, each with the state that it reports. */
  readonly stuck: readonly { readonly name: string; readonly state: string }[]
}

/** Whether the server's app runs with the change. For a confirmation, whether the server holds it. */
export function hasChange({ report }: Server, id: Uint8Array): boolean {
  return report.variables?.changes.some((prefix) => equal(prefix, id.subarray(0, 8))) ?? false
}

export function changeProgress(
  id: Uint8Array,
  verdict: Verdict | null,
  reports: readonly Pick<TrialReport, 'key' | 'result'>[],
  servers: readonly Server[]
): ChangeProgress {
  const hasIt = (server: Server): boolean => hasChange(server, id)
  const names = (test: (server: Server) => boolean): string[] =>
    servers.filter(test).map(({ name }) => name)
  const applied = names(hasIt)
  const trying = names(({ report }) => report.variables?.state === 'trying')
  const stuck = servers.flatMap((server) => {
    const fault = server.report.faults?.variables
    return fault === undefined || hasIt(server) ? [] : [{ name: server.name, state: fault.state }]
  })
  const overriding = names(({ key }) =>
    reports.some((one) => equal(one.key, key) && one.result === 'skipped')
  ).filter((name) => !stuck.some((one) => one.name === name))
  const progress = { applied, trying, overriding, stuck }
  if (verdict === 'failed') {
    const isLeft =
      names((server) => hasIt(server) && server.report.faults?.variables === undefined).length === 0
    return { ...progress, state: isLeft && trying.length === 0 ? 'failed' : 'reverting' }
  }
  // A server's fault may predate the change, until it has tried the change or skipped it.
  const hasReported = ({ key }: Server): boolean =>
    reports.some((one) => equal(one.key, key) && one.result !== 'trying')
  if (servers.length === 0) return { ...progress, state: 'waiting' }
  if (verdict === null) {
    const state = stuck.length > 0 ? 'partly-applied' : 'overridden'
    return { ...progress, state: servers.every(hasReported) ? state : 'waiting' }
  }
  const isHandingOver = servers.some(
    (server) => hasIt(server) && server.report.variables?.state === 'waiting'
  )
  if (isHandingOver || applied.length + stuck.length < servers.length)
    return { ...progress, state: 'waiting' }
  return { ...progress, state: stuck.length > 0 ? 'partly-applied' : 'applied' }
}

/**
 * The names to which another change gives other values for good: a later one that has passed, or a
 * simultaneous one that was confirmed first.
 */
export function lostNames(
  changes: readonly JudgedChange[],
  own: JudgedChange,
  valuesOf: (change: VariableChange) => readonly string[] | null
): readonly string[] {
  const { body } = own.known
  const isRival = ({ known, verdict }: JudgedChange, index: number): boolean =>
    verdict === 'passed' &&
    (own.verdict === 'failed' ? known.body.seq === body.seq : index > changes.indexOf(own))
  const rivals = changes.filter(isRival).map(({ known }) => known.body)
  const valueIn = (change: VariableChange, name: string): string | undefined => {
    const index = change.edits.findIndex((edit) => edit.name === name)
    return `${change.edits[index]?.action} ${valuesOf(change)?.[index]}`
  }
  return body.edits
    .map(({ name }) => name)
    .filter((name) => {
      const rival = rivals.findLast(({ edits }) => edits.some((edit) => edit.name === name))
      return rival !== undefined && valueIn(rival, name) !== valueIn(body, name)
    })
}
