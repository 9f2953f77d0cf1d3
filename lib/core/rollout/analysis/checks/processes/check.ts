/**
 * The canary check of the app's processes: more errors in their output, or queue workers that fall idle. For
 * each such finding, the table of blame (the rules in `lib/core/blame`) says whether to roll back, or to
 * block the rollout and ask the signers. After a rollback, the same measurements show whether the old version
 * recovers.
 */
import { guessedSignals, type BlameSignal } from '../../../../blame/analysis-rows.ts'
import { attemptsMax, countedAttempts } from '../../../../blame/attempts.ts'
import type { AnalysisSettings } from '../../../plan/analysis-settings.ts'
import { enter, regress, isWatchOver, type Analysis } from '../../analysis.ts'
import { attribute, judge } from '../../attribution.ts'
import {
  checkOutputRecovery,
  describeOutputRise,
  hasRisen,
  mayHaveEnded,
  observeOutput,
  outputKinds,
  restarted,
  beginOutputChecks,
  describeOutput,
  outputFormat,
  type OutputCheck
} from './error-output.ts'
import {
  blameFor,
  blameSignalOf,
  isIgnored,
  lastingRow,
  waitsForOldWorker,
  type AnalysisContext
} from '../../blame.ts'
import {
  checkQueue,
  describeIdle,
  idleWorkers,
  lacksJobs,
  observeActivity,
  restartedWorkers,
  activityCheckFormat,
  beginActivityCheck,
  beginOldWorkerCheck,
  type ActivityCheck
} from './idle-workers.ts'
import { compareWithBaseline } from '../requests/measuring.ts'
import { failsOtherRequests } from '../requests/check.ts'
import { addSamples, emptySample } from '../../sample.ts'
import { hasEnoughUsage } from '../../usage.ts'
import * as json from '../../../../records/json-format.ts'
import { describeRegression, findingName } from '../../finding.ts'
import type { AttemptStart, Check, CheckWindow } from '../check.ts'

interface ProcessState {
  /** After a regression in output, the check that found it comes first. */
  readonly outputs: readonly OutputCheck[]
  /** Null if the activity of workers is not, or no longer, compared. */
  readonly activity: ActivityCheck | null
  /** Tells after a rollback whether the old version's workers take jobs again. */
  readonly oldWorkers: ActivityCheck | null
}

/** The first check of output has a field of its own. */
const format = json.converted(
  json.struct({
    output: json.orNull(outputFormat),
    otherOutputs: json.withDefault(json.array(outputFormat), []),
    activity: json.orNull(activityCheckFormat),
    oldWorkers: json.orNull(activityCheckFormat)
  }),
  ({ output, otherOutputs, ...rest }): ProcessState => ({
    ...rest,
    outputs: output === null ? [] : [output, ...otherOutputs]
  }),
  ({ outputs: [output = null, ...otherOutputs], ...rest }) => ({ ...rest, output, otherOutputs })
)

declare module '../../analysis.ts' {
  interface CheckStates extends ProcessState {}
}

export const processCheck: Check<ProcessState> = {
  format,
  begin: beginProcessChecks,
  observe: checkProcesses,
  isWatching: isComparing,
  needsShortWindows: ({ activity }) => activity !== null,
  end: () => ({ outputs: [], activity: null }),
  regressions: {
    isOwn: ({ finding }) => finding?.kind === 'output' || finding?.kind === 'idle',
    follow: attributeProcessFinding,
    describe: ({ outputs: [output], activity }, finding) =>
      describeRegression(
        findingName(finding),
        finding.kind === 'idle'
          ? activity && describeIdle(activity)
          : output && describeOutput(output)
      ),
    kindOf: () => 'output'
  }
}

/** A further attempt keeps its limits, since the old version has since had a backlog, or an outage. */
function beginProcessChecks(
  { retried, usage, activities, isUnmeasured }: AttemptStart,
  settings: AnalysisSettings
): ProcessState {
  const oldWorkers = retried?.oldWorkers ?? beginOldWorkerCheck(activities)
  const outputs = hasEnoughUsage(usage, settings) ? beginOutputChecks(usage, isUnmeasured) : []
  const confirmed = retried?.confirmations ? retried.activity : null
  return {
    outputs: retried?.outputs.length ? retried.outputs.map(restarted) : outputs,
    oldWorkers: oldWorkers && restartedWorkers(oldWorkers),
    activity:
      retried?.finding?.kind === 'idle'
        ? confirmed && restartedWorkers(confirmed)
        : beginActivityCheck(activities, settings)
  }
}

function isComparing({ outputs, activity }: Analysis): boolean {
  return outputs.length > 0 || activity !== null
}

interface Candidate {
  readonly signal: BlameSignal
  readonly text: string
  readonly hasEnded: boolean
  /** The analysis if the node rolls back because of this finding. */
  readonly regressed: Analysis
}

/** Call it for each window of the new version, until that regresses. */
function checkProcesses(before: Analysis, window: CheckWindow): Analysis {
  if (!isComparing(before)) return before
  const kept = withoutIgnoredChecks(before, window.context)
  const worked = { ...window, hasOldWorkers: waitsForOldWorker('idle', window) }
  const analysis = {
    ...kept,
    outputs: kept.outputs.flatMap((check) => checkOutput(kept, check, window) ?? []),
    activity: kept.activity && observeActivity(kept.activity, worked)
  }
  return answerFindings(analysis, window)
}

function withoutIgnoredChecks(analysis: Analysis, context: AnalysisContext): Analysis {
  const { activity, coverage } = analysis
  const outputs = analysis.outputs.filter(
    ({ kind }) => !isIgnored(outputKinds[kind].signal, context)
  )
  const output = coverage.output && !isIgnored('error-lines', context)
  if (activity === null || !isIgnored('idle', context))
    return { ...analysis, outputs, coverage: { ...coverage, output } }
  return { ...analysis, outputs, activity: null, coverage: { ...coverage, output, busy: [] } }
}

/** Output is compared for as long as resources are. */
function checkOutput(
  analysis: Analysis,
  before: OutputCheck,
  window: CheckWindow
): OutputCheck | null {
  const { usage, settings } = window
  if (usage === undefined) return before
  const check = observeOutput(before, usage, settings)
  const isOfWeb = check.kind === 'exceptions'
  // These errors do not count, but the result waits for a window without them.
  if (check.isHigh && !isOfWeb && waitsForOldWorker(outputKinds[check.kind].signal, window))
    return { ...before, isHigh: true }
  return check.rises === 0 && isWatchOver(analysis, check.ageMs, settings) ? null : check
}

/** The present findings. Definite errors come before guesses from words or from idleness. */
function findingsOf(analysis: Analysis, settings: AnalysisSettings): readonly Candidate[] {
  const { state, warmedUpMs, outputs, activity, question } = analysis
  // Requests that fail during a slow start print exceptions too.
  const isWarmingUp = state === 'measuring' && warmedUpMs === null
  const printed = outputs
    .filter((check) => hasRisen(check, settings) && !(check.kind === 'exceptions' && isWarmingUp))
    .toSorted((a, b) => Number(a.kind === 'words') - Number(b.kind === 'words'))
    .map((check) => ({
      signal: outputKinds[check.kind].signal,
      text: describeOutputRise(check),
      hasEnded: question === null && mayHaveEnded(check),
      regressed: {
        ...regress(analysis, { kind: 'output' }),
        outputs: [check, ...outputs.filter((other) => other !== check)].map(restarted)
      }
    }))
  const idle = idleWorkers(activity)
  if (activity === null || idle.length === 0) return printed
  const stopped = restartedWorkers(activity, idle)
  const regressed = { ...regress(analysis, { kind: 'idle' }), activity: stopped }
  return [...printed, { signal: 'idle', text: describeIdle(stopped), hasEnded: false, regressed }]
}

function answerFindings(analysis: Analysis, window: CheckWindow): Analysis {
  const { durationMs, context, settings } = window
  const ageMs = analysis.question === null ? 0 : analysis.question.ageMs + durationMs
  const isLasting = ageMs >= settings.periodMs
  const repeated = analysis.wasUnanswered ? 'returned' : 'present'
  let asking: Analysis | null = null
  for (const { signal, text, hasEnded, regressed } of findingsOf(analysis, settings)) {
    const symptom = hasEnded ? 'ended' : isLasting ? 'lasting' : repeated
    const { name, action } = blameFor(signal, context, { symptom })
    if (action === 'test-previous')
      return { ...regressed, decidedBy: name, wasUnanswered: analysis.wasUnanswered || isLasting }
    if (action !== 'ask') continue
    const limitMs = lastingRow(signal, context).action === 'ask' ? null : settings.periodMs
    const isGuess = guessedSignals.some((one) => one === signal)
    asking ??= { ...analysis, decidedBy: name, question: { text, isGuess, ageMs, limitMs } }
  }
  return asking ?? { ...analysis, question: null }
}

/** Call it for each window after a regression in output or in worker activity. */
function attributeProcessFinding(before: Analysis, window: CheckWindow): Analysis {
  const analysis = { ...before, elapsedMs: before.elapsedMs + window.durationMs }
  const { context, settings } = window
  const signal = blameSignalOf(analysis)
  const { name, action } = lastingRow(signal, context)
  const decided = { ...analysis, decidedBy: name }
  if (analysis.state === 'regressed') {
    const stays = action === 'test-previous' || (action === 'ask' && analysis.question !== null)
    return stays ? analysis : compareWithBaseline(decided, settings)
  }
  if (action === 'continue') return { ...enter(decided, 'retrying'), confirmations: 0 }
  if (signal !== 'idle') return attributeOutput(analysis, window)
  if (analysis.activity === null) return attribute(analysis, 'affected', window)
  const [activity, queue] = checkQueue(analysis.activity, window)
  if (queue === null) return { ...analysis, activity }
  return attribute(analysis, queue === 'busy' ? 'recovered' : 'affected', window)
}

/**
 * Two versions can report one outage differently. So fewer errors prove nothing while the old version
 * still prints more than usual, fails requests, or takes no jobs.
 */
function attributeOutput(before: Analysis, window: CheckWindow): Analysis {
  const { usage, sample, context, settings } = window
  const results = usage
    ? before.outputs.map((one) => checkOutputRecovery(one, usage, settings))
    : []
  const [regressed] = results
  if (regressed === undefined) return attribute(before, null, window)
  const { recovery, check } = regressed
  const recent = addSamples(before.recent, sample)
  const oldWorkers = before.oldWorkers && checkQueue(before.oldWorkers, window)[0]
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
  return attribute(analysis, isUnclear ? null : recovery, window)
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
