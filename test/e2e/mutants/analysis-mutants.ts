/** Faults in a node's canary analysis. */
import type { Mutant } from './mutant.ts'

const signals = 'core/rollout/analysis/checks/requests/request-signals.js'
const measuring = 'core/rollout/analysis/checks/requests/measuring.js'
const driver = 'core/rollout/analysis/driver.js'
const findings = 'core/rollout/analysis/checks/processes/check.js'
const verification = 'core/rollout/analysis/checks/verify.js'

export const analysisMutants: Readonly<Record<string, Mutant>> = {
  'verify-unfinished': {
    description: 'a version is accepted while its verify command still runs',
    edits: [[measuring, 'if (awaitsVerification(analysis))', 'if (false)']],
    search: 'verify'
  },
  'verify-pass': {
    description: 'a pass of the verify command does not count as measured',
    edits: [['core/rollout/analysis/analysis.js', "verification?.result === 'passed'", 'false']],
    search: 'verify'
  },
  'verify-outage': {
    description: 'the release is blamed although the old version fails the verify command too',
    edits: [
      [
        verification,
        "attribute(analysis, 'affected', run)",
        "attribute(analysis, 'recovered', run)"
      ]
    ],
    search: 'verify'
  },
  'verify-new-route': {
    description: 'a test that only the new version could pass counts as an outage for ever',
    edits: [[verification, 'failure !== null && !hasOwnCommand', 'false']],
    search: 'verify'
  },
  'worker-idle': {
    description: 'a worker that takes no jobs passes',
    edits: [[findings, 'idle.length === 0', 'true']],
    search: 'workers'
  },
  'worker-empty-queue': {
    description: 'the release is blamed for an empty queue',
    edits: [[findings, "queue === 'busy'", 'true']],
    search: 'workers'
  },
  'worker-lock': {
    description: "a worker that waits for the old worker's lock counts as idle",
    edits: [
      [
        'core/rollout/analysis/checks/processes/idle-workers.js',
        'return window.hasOldWorkers &&',
        'return false &&'
      ]
    ],
    search: 'workers'
  },
  'worker-quieter': {
    description: 'a worker that only logs less counts as idle',
    edits: [
      [
        'core/rollout/analysis/checks/processes/idle-workers.js',
        'return isUnexplained ||',
        'return true ||'
      ]
    ],
    search: 'workers'
  },
  'reading-keeps-pass': {
    description: 'a reading that has become worse does not suspend the pass',
    edits: [
      ['core/rollout/analysis/checks/declared/observe.js', 'isClearlyWorse(one, seen)', 'false']
    ],
    search: 'readings'
  },
  'reading-excused-by-upgraded': {
    description: 'nodes on the same release show that a change is general',
    edits: [
      [
        'daemon/node/peers/peer-checks.js',
        'old: where(false)',
        'old: [...where(false), ...where(true)]'
      ]
    ],
    search: 'readings'
  },
  'reading-tested-by-all': {
    description: 'every member with a worse reading tests the old version',
    edits: [
      [
        'core/rollout/analysis/checks/declared/observe.js',
        "row.action === 'wait' ? waiting : null",
        'null'
      ]
    ],
    search: 'readings'
  },
  'reading-forgotten': {
    description: 'a reading that is worse on most upgraded members becomes the usual one',
    edits: [['core/rollout/analysis/turns.js', '2 * worse.length > upgraded.length', 'false']],
    search: 'readings'
  },
  'analysis-errors': {
    description: 'the canary analysis ignores failed requests',
    edits: [[signals, 'errorKind(all, errors),', '']],
    search: 'analysis'
  },
  'analysis-4xx': {
    description: 'the canary analysis ignores 4xx responses',
    edits: [[signals, 'refusalKind(working, baseline, errors),', '']],
    search: 'analysis'
  },
  'analysis-hang': {
    description: 'the canary analysis ignores unanswered requests',
    edits: [[signals, 'unansweredKind(working, errors),', '']],
    search: 'rare-hangs'
  },
  'analysis-tail': {
    description: 'the canary analysis compares only the median latency',
    edits: [[signals, '...quantiles.map(', '...quantiles.slice(0, 1).map(']],
    search: 'analysis'
  },
  'analysis-routes': {
    description: 'the canary analysis does not judge single routes',
    edits: [[signals, '[...kind.single]', '[]']],
    search: 'rare-hangs'
  },
  'analysis-warm-up': {
    description: 'a cold start counts against the release',
    edits: [[measuring, "current.warmedUpMs !== null || signal.duringWarmUp === 'all'", 'true']],
    search: 'analysis'
  },
  'ended-incident': {
    description: 'an incident that has ended stays in the baseline',
    edits: [['core/rollout/analysis/usual.js', 'risen.at(-1)', 'undefined']],
    search: 'clients'
  },
  'new-path-errors': {
    description: 'server errors on paths that never worked do not count',
    edits: [[signals, 'if (requests < minRequests)', 'if (true)']],
    search: 'scattered-errors'
  },
  'gross-needs-baseline': {
    description: 'only the statistical test finds a gross failure',
    edits: [
      [
        'core/rollout/analysis/checks/requests/gross-failure.js',
        'minFailures = 20',
        'minFailures = 1e9'
      ]
    ],
    search: 'client-outages'
  },
  'gross-needs-half': {
    description: 'without a baseline, only a failure of most requests counts',
    edits: [
      ['core/rollout/analysis/checks/requests/failure-scopes.js', 'least: 0.05', 'least: 0.5']
    ],
    search: 'shares'
  },
  'usual-errors-are-outage': {
    description: 'a test of the old version never gives a node its baseline',
    edits: [['core/blame/attempts.js', 'hasUsualErrors: true', 'hasUsualErrors: []']],
    search: 'usual-errors'
  },
  'own-stages-unwatched': {
    description: 'only a paced plan watches a release after its result',
    edits: [['core/evidence/modes.js', 'isPaced || !isIntermittent', 'isPaced']],
    search: 'shares'
  },
  'gross-path-unnamed': {
    description: 'a new path that always fails counts only as a share of all requests',
    edits: [
      ['core/rollout/analysis/checks/requests/failure-scopes.js', 'Object.entries(paths)', '[]']
    ],
    search: 'client-outages'
  },
  'gross-all-test': {
    description: 'every member tests the old version in an outage',
    edits: [['core/rollout/analysis/checks/requests/check.js', "row.action === 'wait'", 'false']],
    search: 'gross'
  },
  'gross-keeps-pass': {
    description: 'a rollout completes while a member lists a gross failure',
    edits: [['core/records/node-faults.js', 'suspendingSteps.includes(turn.step)', 'false']],
    search: 'gross'
  },
  'crashes-excused-one-by-one': {
    description: 'crashes do not add up across members',
    edits: [['core/rollout/progress/suspenders.js', '? crashed : []', '? [] : []']],
    search: 'shared'
  },
  'crashes-in-outage': {
    description: 'crashes count although the old version crashes too',
    edits: [['core/rollout/progress/suspenders.js', 'sharedPart = 1 / 4', 'sharedPart = 1e9']],
    search: 'shared'
  },
  'own-proof-needed': {
    description: 'each member waits for proof of its own',
    edits: [['core/rollout/analysis/turns.js', "!steps.includes('passed')", 'false']],
    search: 'shared'
  },
  'busy-node-withdraws': {
    description: 'a node that is too busy to judge passes its turn on',
    edits: [['core/rollout/reporting/withdrawal.js', 'isInconclusive === true', 'false']],
    search: 'shared'
  },
  'second-attempt-short': {
    description: 'a second attempt passes before the age at which the first failed',
    edits: [[measuring, '&& leftToOutlastMs(analysis) > 0 ? analysis', '&& false ? analysis']],
    search: 'client-outages'
  },
  'second-attempt-everywhere': {
    description: 'every member that has rolled back makes a second attempt',
    edits: [['core/rollout/analysis/turns.js', "state === 'retrying' && !isRetryDue", 'false']],
    search: 'gross'
  },
  'incident-ignored': {
    description: 'a release is compared with the time before an incident that goes on',
    edits: [['core/rollout/analysis/baseline.js', 'risen.size === 0', 'true']],
    search: 'clients'
  },
  'back-to-worse': {
    description: 'a node goes back to a version that failed more requests',
    edits: [['core/rollout/analysis/replaced-version.js', 'if (wasWorse(replaced))', 'if (false)']],
    search: 'clients'
  },
  'unproven-baseline': {
    description: 'a release is compared with the unproven release that it supersedes',
    edits: [[driver, 'provenBaseline(canary, upgrade)', 'null']],
    search: 'superseded'
  },
  'analysis-watch': {
    description: 'a regression after the result is not noticed',
    edits: [
      [measuring, 'findRegression(sinceOnset(analysis), signals, window) ?? analysis', 'analysis']
    ],
    search: 'late-rise'
  }
}
