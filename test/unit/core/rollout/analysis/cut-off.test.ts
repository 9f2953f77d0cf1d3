/** What a node does about a loss of all peers. `npm run suite -- outages --cut-off` plays whole fleets. */
import test from 'brittle'
import { MINUTE, SECOND } from '../../../../../lib/core/base/units.ts'
import {
  cutOffRows,
  awaitsContact,
  cutOffBlock,
  followCutOff,
  type ContactWindow
} from '../../../../../lib/core/rollout/analysis/checks/cut-off.ts'
import * as json from '../../../../../lib/core/records/json-format.ts'
import type { Analysis } from '../../../../../lib/core/rollout/analysis/analysis.ts'
import { afterRollback } from '../../../../../lib/core/rollout/analysis/attribution.ts'
import { beginAnalysis } from '../../../../../lib/core/rollout/analysis/driver.ts'
import type { AnalysisContext } from '../../../../../lib/core/rollout/analysis/blame.ts'
import { analysisFormat } from '../../../../../lib/core/rollout/analysis/format.ts'
import { emptySample } from '../../../../../lib/core/rollout/analysis/sample.ts'
import { analysisSettings } from '../../../../../lib/core/rollout/plan/analysis-settings.ts'
import { readPolicyFile } from '../../../../../lib/core/rollout/plan/read-policy-file.ts'
import { defaultContext } from '../../../../support/core/analysis.ts'

const settings = analysisSettings(readPolicyFile({}, { nodes: 4 }).policy)
const durationMs = 10 * SECOND
const begin = (previous: Analysis | null = null): Analysis =>
  beginAnalysis(previous, emptySample, settings)

type Changes = Partial<ContactWindow> & Partial<AnalysisContext>

/** The node has lost its peers a minute after the handover, and passes this many seconds. */
function run(before: Analysis, seconds: number, changes: Changes = {}): Analysis {
  const facts = { isConnected: false, hasMirror: false, member: 'no', isServing: false } as const
  let analysis = before
  for (let ms = durationMs; ms <= seconds * SECOND; ms += durationMs) {
    const window = { ...facts, durationMs, lostForMs: ms, ageMs: MINUTE + ms, ...changes }
    analysis = followCutOff(analysis, {
      ...window,
      settings,
      context: { ...defaultContext, ...changes }
    })
  }
  return analysis
}

const connected = { isConnected: true, lostForMs: null }
const goneBack = (analysis: Analysis): Analysis => afterRollback(run(analysis, 180), defaultContext)
const afterTestOfBoth = (): Analysis => begin(run(goneBack(begin()), 90))

const situations: Readonly<Record<string, readonly [string, () => Analysis]>> = {
  'cut-off-again': ['not-measured', () => run(afterTestOfBoth(), 600)],
  'cut-off-with-mirror': ['not-measured', () => run(begin(), 600, { hasMirror: true })],
  'cut-off-member': ['not-measured', () => run(begin(), 600, { member: 'settled' })],
  'cut-off-but-serving': ['not-measured', () => run(begin(), 600, { isServing: true })],
  'cut-off-without-rollback': ['not-measured', () => run(begin(), 600, { canRollBack: false })],
  'cut-off-in-rollback': ['not-measured', () => run(begin(), 600, { isRollback: true })],
  'cut-off': ['regressed', () => run(begin(), 180)],
  'peers-lost': ['not-measured', () => run(begin(), 170)]
}

test('each row decides its situation', (t) => {
  for (const { name } of cutOffRows) {
    const [state, play] = situations[name]!
    const analysis = play()
    t.alike([analysis.state, analysis.decidedBy], [state, name])
    t.is(awaitsContact(analysis), name === 'peers-lost', `${name}: only a wait delays a success`)
  }
})

test("a cluster's canary goes back even if it serves or has a mirror, but not after a one-way change", (t) => {
  const canary = { member: 'canary', isServing: true, hasMirror: true } as const
  t.is(run(begin(), 180, canary).state, 'regressed')
  t.is(run(begin(), 600, { ...canary, canRollBack: false }).state, 'not-measured')
  t.is(run(afterTestOfBoth(), 600, canary).state, 'not-measured')
})

test('only a loss without a goodbye, between the handover and the end of the watch, counts', (t) => {
  const ageMs = settings.periodMs + settings.watchMs + MINUTE
  for (const changes of [{ lostForMs: null }, { lostForMs: 60 * MINUTE }, { ageMs }])
    t.is(run(begin(), 600, changes).cutOff, undefined)
  const returned = run(run(begin(), 170), 10, connected)
  t.alike([awaitsContact(returned), returned.decidedBy], [false, undefined])
  t.is(run(returned, 170).state, 'not-measured', 'the three minutes begin anew')
})

test('a restart of the daemon does not end the wait', (t) => {
  const stored = json.parse(analysisFormat, json.stringify(analysisFormat, run(begin(), 100)), '')
  t.is(run(stored, 80, { lostForMs: null }).state, 'regressed')
})

test('a second attempt must outlast the first loss, and fails the release only here', (t) => {
  t.is(run(goneBack(begin()), 20, connected).state, 'verifying', 'it first exchanges its news')
  const second = begin(run(goneBack(begin()), 30, connected))
  t.is(second.confirmations, 0, 'a link that others control confirms no other finding')
  t.ok(cutOffBlock(run(second, 110, connected)))
  t.is(cutOffBlock(run(second, 120, connected)), null)
  const failed = run(goneBack(second), 30, connected)
  t.alike([failed.state, failed.decidedBy], ['inconclusive', 'cut-off-returned'])
  t.ok(cutOffBlock(failed))
  t.is(cutOffBlock(afterTestOfBoth()), null)
})
