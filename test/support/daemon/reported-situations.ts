/** The situations that released nodes report only in words, and the status that a build makes of each. */
import type { StatusReport } from '../../../lib/core/records/status-report.ts'
import { beginAnalysis } from '../../../lib/core/rollout/analysis/driver.ts'
import { emptySample } from '../../../lib/core/rollout/analysis/sample.ts'
import { analysisView } from '../../../lib/core/rollout/analysis/view.ts'
import { analysisSettings } from '../../../lib/core/rollout/plan/analysis-settings.ts'
import { readPolicyFile } from '../../../lib/core/rollout/plan/read-policy-file.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { regressionFault } from '../../../lib/daemon/node/views/fault-monitor.ts'
import type { StatusView } from '../../../lib/daemon/node/views/views.ts'
import { buildFleetReport } from '../../../lib/daemon/status/publish-status.ts'
import { findingName } from '../../../lib/core/rollout/analysis/finding.ts'

export const [oldId, newId] = [new Uint8Array(32).fill(1), new Uint8Array(32).fill(2)]
export const [oldRelease, newRelease] = [toZ32(oldId), toZ32(newId)]

export const thisNode = { beginAnalysis, analysisView, regressionFault, buildFleetReport }

export interface Situation {
  readonly status?: object
  readonly analysis?: object
  /** The first condition of the new release that is not met. */
  readonly unmet?: { readonly id: string; readonly kind?: string; readonly text: string }
}

const upgraded = { running: { release: newRelease } }
const quarantined = (why: string, reason: string, code: string) => ({
  quarantine: [{ release: newRelease, why, reason, code }]
})
const failed = quarantined('own', 'regression', 'HEALTH_FAILED')
/** The last release calls it `signal`, and keeps only its name. */
const finding = (kind: 'verify' | 'errors' | 'output' | 'idle') => ({
  finding: { kind },
  signal: findingName({ kind })
})
const failedTest = (isAmbiguous: boolean) => ({
  ...finding('verify'),
  verification: { result: 'failed', failure: 'exited with code 1', isAmbiguous, waitMs: 0 }
})

export const situations = {
  'a full disk': { status: quarantined('host', 'disk', 'NO_SPACE') },
  'a port in use': { status: quarantined('host', 'port', 'QUARANTINED') },
  'a crash': { status: quarantined('own', 'exit', 'CRASH_LOOP') },
  "an operator's rollback that does not start": {
    status: {
      state: 'stuck',
      previous: { release: newRelease },
      faults: { staysRolledBack: true, unexplained: { release: newRelease } }
    }
  },
  'a member that its group may harm': {
    status: { faults: { app: { health: 'unwell', forMs: 100_000, isExcused: true } } }
  },
  'a failing probe': { status: { ...upgraded, app: { health: 'unwell' } } },
  'more errors without a way back': {
    status: upgraded,
    analysis: { state: 'regressed', ...finding('errors') }
  },
  'a failed test without a way back': {
    status: upgraded,
    analysis: { state: 'regressed', ...failedTest(false) }
  },
  'a failed test': { status: failed, analysis: { state: 'failed', ...failedTest(false) } },
  'a test that both versions fail': { analysis: { state: 'outage', ...failedTest(true) } },
  'a test that both versions keep failing': {
    status: quarantined('host', 'inconclusive', 'QUARANTINED'),
    analysis: { state: 'inconclusive', ...failedTest(true) }
  },
  'more errors': { status: failed, analysis: { state: 'failed', ...finding('errors') } },
  'more error output': { status: failed, analysis: { state: 'failed', ...finding('output') } },
  'idle workers': { analysis: { state: 'verifying', ...finding('idle') } },
  'a rollback after a regression': {
    unmet: {
      id: 'gate',
      kind: 'rolled-back',
      text: 'rolled back after a regression: it is retried when the old version has recovered'
    }
  },
  'a first download': {
    status: { running: null, faults: { app: { health: 'none', forMs: 120_000 } } },
    unmet: { id: 'ready', kind: 'download', text: 'not downloaded yet' }
  },
  "a follower's turn": {
    unmet: {
      id: 'jitter',
      kind: 'follower-turn',
      text: 'followers upgrade at different times; this one may begin after 2030-01-01 00:00 UTC'
    }
  },
  'a random delay': { unmet: { id: 'jitter', text: 'random delay' } }
} satisfies Record<string, Situation>

const settings = analysisSettings(readPolicyFile({ plan: 'small' }, { nodes: 3 }).policy)

/** The node runs the old release, and follows the rollout of the new one, unless `status` says otherwise. */
export function reportIn(
  { status: own, analysis: found, unmet }: Situation,
  { node = thisNode, hasOwnArguments = false } = {}
): StatusReport {
  const analysis = found && { ...node.beginAnalysis(null, emptySample, settings), ...found }
  const view = {
    daemon: '0.0.0',
    channel: 'stable',
    labels: {},
    state: 'idle',
    running: { release: oldRelease },
    rollout: { release: newRelease, phase: 'filling' },
    quarantine: [],
    analysis: analysis ? node.analysisView(newRelease, analysis) : null,
    ...own
  } as unknown as StatusView
  const status = { ...view, faults: { ...view.faults, ...node.regressionFault(view, newRelease) } }
  const why = { release: newRelease, conditions: unmet ? [{ ...unmet, ok: false }] : [] }
  const input = { status, why, failures: [], name: 'web', hasOwnArguments }
  return node.buildFleetReport(input as Parameters<typeof buildFleetReport>[0])
}

/** The report with an optional field and ever more labels, up to beyond the size of a status. */
export function crowded(report: StatusReport): readonly StatusReport[] {
  const faults = { outage: { release: newRelease, error: 'ECONNREFUSED' } }
  return Array.from({ length: 800 }, (_, size) => {
    const values = 'v'.repeat(size).match(/.{1,64}/g) ?? []
    return { ...report, faults, labels: values.map((value, at) => ({ name: String(at), value })) }
  })
}
