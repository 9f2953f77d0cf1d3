/**
 * Runs the checks of output, worker activity and resource use, and carries out what the table of
 * blame answers to their findings.
 */
import { guessedSignals, type BlameSignal, type AnalysisFacts } from '../../blame/analysis-rows.ts'
import { attemptsMax, countedAttempts } from '../../blame/attempts.ts'
import type { AnalysisSettings } from '../plan/analysis-settings.ts'
import { enter, hasPassed, regress, type Analysis } from './analysis.ts'
import { attribute, judge } from './attribution.ts'
import {
  checkOutputRecovery,
  describeOutputRise,
  hasRisen,
  mayHaveEnded,
  observeOutput,
  outputSignal,
  outputSignals,
  restarted,
  type OutputCheck
} from './error-output.ts'
import {
  blameFor,
  blameSignalOf,
  isIgnored,
  lastingAction,
  type AnalysisContext
} from './finding.ts'
import {
  activitySignal,
  checkQueue,
  describeIdle,
  idleWorkers,
  lacksJobs,
  observeActivity,
  restartedWorkers,
  type ActivityWindow
} from './idle-workers.ts'
import { compareWithBaseline } from './measuring.ts'
import { failsOtherRequests } from './request-recovery.ts'
import { observeUsage, type Usage } from './resources.ts'
import { addSamples, emptySample, type Sample } from './sample.ts'
import { awaitsVerification } from './verification.ts'

/** What the processes of the serving version did in one window. */
export interface ProcessWindow extends ActivityWindow {
  readonly usage: Usage | undefined
  readonly sample: Sample
  /** The part of `durationMs` that counts towards time limits. */
  readonly observedMs: number
  readonly context: AnalysisContext
}

interface ProcessFinding {
  readonly signal: BlameSignal
  readonly text: string
  readonly hasEnded: boolean
  /** The analysis if the node rolls back because of this finding. */
  readonly regressed: Analysis
}

/** Call it for each window of the new version, until that regresses. */
export function checkProcesses(
  before: Analysis,
  window: ProcessWindow,
  settings: AnalysisSettings
): Analysis {
  const kept = withoutIgnoredChecks(before, window.context)
  const worked = { ...window, hasOldWorkers: waitsForOldWorker('idle', window) }
  const analysis = {
    ...kept,
    resources: checkResources(kept, window, settings),
    outputs: kept.outputs.flatMap((check) => checkOutput(kept, check, window, settings) ?? []),
    activity: kept.activity && observeActivity(kept.activity, worked, settings)
  }
  return answerFindings(analysis, window, settings)
}

function withoutIgnoredChecks(analysis: Analysis, context: AnalysisContext): Analysis {
  const { activity, coverage } = analysis
  const outputs = analysis.outputs.filter(({ kind }) => !isIgnored(outputSignals[kind], context))
  const output = coverage.output && !isIgnored('error-lines', context)
  if (activity === null || !isIgnored('idle', context))
    return { ...analysis, outputs, coverage: { ...coverage, output } }
  return { ...analysis, outputs, activity: null, coverage: { ...coverage, output, busy: [] } }
}

function waitsForOldWorker(
  signal: BlameSignal,
  { hasOldWorkers, context }: ProcessWindow
): boolean {
  return hasOldWorkers && blameFor(signal, { of: 'beside-old-worker' }, context).action === 'wait'
}

/** Resources are compared for the period, for the watch, and for as long as they block. */
function checkResources(
  analysis: Analysis,
  window: ProcessWindow,
  settings: AnalysisSettings
): Analysis['resources'] {
  const { usage, context } = window
  if (analysis.resources === null || usage === undefined) return analysis.resources
  const blocks = lastingAction('resources', context) === 'ask'
  const counted = {
    ...usage,
    errorLines: countedErrorLines(usage, window),
    ...(!blocks && { cpuMs: 0, memoryBytes: 0 }),
    // The command's requests bypass the proxy, so nothing would explain their CPU time.
    ...(awaitsVerification(analysis) && { cpuMs: 0 })
  }
  const resources = observeUsage(analysis.resources, counted, settings)
  const isCalm = resources.hold === null && !resources.isRising
  return isCalm && isWatchOver(analysis, resources.ageMs, settings) ? null : resources
}

function countedErrorLines(usage: Usage, window: ProcessWindow): number | null {
  if (usage.errorLines === null || isIgnored('error-lines', window.context)) return null
  const ignoresWords = isIgnored('failure-words', window.context)
  const all = usage.errorLines - (ignoresWords ? usage.wordLines : 0)
  const ofWorkers = usage.processErrorLines - (ignoresWords ? usage.processWordLines : 0)
  return waitsForOldWorker('error-lines', window) ? all - ofWorkers : all
}

function isWatchOver(analysis: Analysis, ageMs: number, settings: AnalysisSettings): boolean {
  return hasPassed(analysis) && ageMs >= settings.periodMs + settings.watchMs
}

/** Output is compared for as long as resources are. */
function checkOutput(
  analysis: Analysis,
  before: OutputCheck,
  window: ProcessWindow,
  settings: AnalysisSettings
): OutputCheck | null {
  if (window.usage === undefined) return before
  const check = observeOutput(before, window.usage, settings)
  const isOfWeb = check.kind === 'exceptions'
  // These errors do not count, but the result waits for a window without them.
  if (check.isHigh && !isOfWeb && waitsForOldWorker(outputSignals[check.kind], window))
    return { ...before, isHigh: true }
  return check.rises === 0 && isWatchOver(analysis, check.ageMs, settings) ? null : check
}

/** Facts come before guesses. */
function findingsOf(analysis: Analysis, settings: AnalysisSettings): readonly ProcessFinding[] {
  const { state, warmedUpMs, outputs, activity, question } = analysis
  // Requests that fail during a slow start print exceptions too.
  const isWarmingUp = state === 'measuring' && warmedUpMs === null
  const printed = outputs
    .filter((check) => hasRisen(check, settings) && !(check.kind === 'exceptions' && isWarmingUp))
    .toSorted((a, b) => Number(a.kind === 'words') - Number(b.kind === 'words'))
    .map((check) => ({
      signal: outputSignals[check.kind],
      text: describeOutputRise(check),
      hasEnded: question === null && mayHaveEnded(check),
      regressed: {
        ...regress(analysis, outputSignal),
        outputs: [check, ...outputs.filter((other) => other !== check)].map(restarted)
      }
    }))
  const idle = idleWorkers(activity)
  if (activity === null || idle.length === 0) return printed
  const stopped = restartedWorkers(activity, idle)
  const regressed = { ...regress(analysis, activitySignal), activity: stopped }
  return [...printed, { signal: 'idle', text: describeIdle(stopped), hasEnded: false, regressed }]
}

function answerFindings(
  analysis: Analysis,
  { observedMs, context }: ProcessWindow,
  settings: AnalysisSettings
): Analysis {
  const ageMs = analysis.question === null ? 0 : analysis.question.ageMs + observedMs
  const isLasting = ageMs >= settings.periodMs
  const repeated = analysis.wasUnanswered ? 'returned' : 'present'
  let asking: Analysis | null = null
  for (const { signal, text, hasEnded, regressed } of findingsOf(analysis, settings)) {
    const symptom: AnalysisFacts['symptom'] = hasEnded ? 'ended' : isLasting ? 'lasting' : repeated
    const { name, action } = blameFor(signal, { of: 'new-version', symptom }, context)
    if (action === 'test-previous')
      return { ...regressed, decidedBy: name, wasUnanswered: analysis.wasUnanswered || isLasting }
    if (action !== 'ask') continue
    const limitMs = lastingAction(signal, context) === 'ask' ? null : settings.periodMs
    const isGuess = guessedSignals.some((one) => one === signal)
    asking ??= { ...analysis, decidedBy: name, question: { text, isGuess, ageMs, limitMs } }
  }
  return asking ?? { ...analysis, question: null }
}

/** Call it for each window after a regression in output or in worker activity. */
export function attributeProcessFinding(
  before: Analysis,
  window: ProcessWindow,
  settings: AnalysisSettings
): Analysis {
  const analysis = { ...before, elapsedMs: before.elapsedMs + window.observedMs }
  const { context } = window
  const signal = blameSignalOf(analysis)
  const { name, action } = blameFor(signal, { of: 'new-version', symptom: 'lasting' }, context)
  const decided = { ...analysis, decidedBy: name }
  if (analysis.state === 'regressed') {
    const stays = action === 'test-previous' || (action === 'ask' && analysis.question !== null)
    return stays ? analysis : compareWithBaseline(decided, settings)
  }
  if (action === 'continue') return { ...enter(decided, 'retrying'), confirmations: 0 }
  if (signal !== 'idle') return attributeOutput(analysis, window, settings)
  if (analysis.activity === null) return attribute(analysis, 'affected', settings, context)
  const [activity, queue] = checkQueue(analysis.activity, window, settings)
  if (queue === null) return { ...analysis, activity }
  return attribute(analysis, queue === 'busy' ? 'recovered' : 'affected', settings, context)
}

/**
 * Two versions can report one outage differently. So fewer errors prove nothing while the old version
 * still prints more than usual, fails requests, or takes no jobs.
 */
function attributeOutput(
  before: Analysis,
  window: ProcessWindow,
  settings: AnalysisSettings
): Analysis {
  const { usage, sample, context } = window
  const results = usage
    ? before.outputs.map((one) => checkOutputRecovery(one, usage, settings))
    : []
  const [regressed] = results
  if (regressed === undefined) return attribute(before, null, settings, context)
  const { recovery, check } = regressed
  const recent = addSamples(before.recent, sample)
  const oldWorkers = before.oldWorkers && checkQueue(before.oldWorkers, window, settings)[0]
  const hasNoJobs = oldWorkers !== null && lacksJobs(oldWorkers, window)
  const isUnclear =
    before.state === 'verifying' &&
    recovery === 'recovered' &&
    (results.some(({ isAboveLimit }) => isAboveLimit) ||
      failsOtherRequests(before, recent, settings) ||
      (hasNoJobs && check.kind !== 'exceptions'))
  const analysis = {
    ...before,
    outputs: results.map((result) => result.check),
    oldWorkers,
    recent: check.durationMs === 0 ? emptySample : recent
  }
  if (recovery === 'recovered' && !isUnclear && isLateRecovery(analysis, settings))
    return judge(analysis, { oldVersion: 'unclear', course: 'ended' }, context)
  return attribute(analysis, isUnclear ? null : recovery, settings, context)
}

const promptComparisons = 5

/**
 * Such a recovery is probably the end of an outage, and not the effect of the rollback. The last two
 * attempts count anyway, so that a release which always leaves a long backlog still fails.
 */
function isLateRecovery(analysis: Analysis, settings: AnalysisSettings): boolean {
  const { state, elapsedMs } = analysis
  const isLate = elapsedMs > promptComparisons * settings.watchWindowMs
  return state === 'verifying' && isLate && countedAttempts(analysis) < attemptsMax - 1
}
