/** The rows of the table of blame for exits, crash loops and failed probes. */
import { processSignals as signal, type Row } from './situation.ts'

const hasWorked = ['here', 'elsewhere'] as const

/** The previous values are still safe, and setting the new values again is cheap. */
const forVariables: readonly Row[] = [
  {
    name: 'broken-before-variables',
    when: { signal, change: 'variables', oldVersion: 'fails' },
    action: 'continue',
    fault: 'outage'
  },
  {
    name: 'variables-of-first-install',
    when: { signal, change: 'variables', oldVersion: 'untested' },
    action: 'test-previous',
    fault: 'unknown'
  },
  {
    name: 'variables-failed',
    when: { signal, change: 'variables' },
    action: 'roll-back',
    fault: 'release'
  }
]

/** The node has tested the old version, or cannot test it. */
const withOldVersion: readonly Row[] = [
  {
    name: 'both-fail',
    when: { signal, oldVersion: 'fails', symptom: 'present' },
    action: 'wait',
    fault: 'outage'
  },
  // The old version recovers each time that the release is taken away.
  {
    name: 'outage-at-every-attempt',
    when: {
      signal,
      oldVersion: 'fails',
      symptom: 'ended',
      isLastAttempt: true,
      hasWorked: 'nowhere'
    },
    action: 'roll-back',
    fault: 'release'
  },
  {
    name: 'both-keep-failing',
    when: { signal, oldVersion: 'fails', isLastAttempt: true },
    action: 'roll-back',
    fault: 'host'
  },
  {
    name: 'start-after-outage',
    when: { signal, oldVersion: 'fails', symptom: ['ended', 'lasting'] },
    action: 'retry',
    fault: 'outage'
  },
  // An outage may have ended just before the test.
  {
    name: 'second-start',
    when: { signal, oldVersion: 'works', symptom: 'present', hasWorked },
    action: 'retry',
    fault: 'unknown'
  },
  // The outage may have returned. The plan grants no retry to a canary that has announced a delay.
  {
    name: 'second-start-after-outage',
    when: { signal, oldVersion: 'works', symptom: 'present', followsOutage: true },
    action: 'retry',
    fault: 'unknown'
  },
  {
    name: 'no-way-to-test',
    when: { signal, oldVersion: 'untestable', symptom: ['present', 'lasting'], hasWorked },
    action: 'wait',
    fault: 'unknown'
  },
  // Three exits take only seconds, and so does the restart of a service.
  {
    name: 'brief-crashes-without-rollback',
    when: {
      signal: ['exit', 'crash-loop'],
      oldVersion: 'untestable',
      symptom: 'present',
      group: 'none'
    },
    action: 'wait',
    fault: 'unknown'
  },
  {
    name: 'only-new-fails',
    when: { signal, oldVersion: ['works', 'untestable'] },
    action: 'roll-back',
    fault: 'release'
  }
]

/** Whether a failure is worth a test of the old version, which disturbs the app. */
const beforeTest: readonly Row[] = [
  {
    name: 'host-fault',
    when: { signal, stage: 'completed', isInTrial: false, hasHostFault: true },
    action: 'wait',
    fault: 'host'
  },
  {
    name: 'connection-error',
    when: { signal, stage: 'completed', isInTrial: false, loggedConnectionError: true },
    action: 'wait',
    fault: 'outage'
  },
  {
    name: 'node-start',
    when: { signal, stage: 'completed', isInTrial: false, followsNodeStart: true },
    action: 'wait',
    fault: 'host'
  },
  { name: 'outage-fix', when: { signal, isOutageFix: true }, action: 'wait', fault: 'outage' },
  {
    name: 'group-may-be-down',
    when: { signal: 'probe', group: 'unknown' },
    action: 'wait',
    fault: 'unknown'
  },
  {
    name: 'group-is-down',
    when: { signal: 'probe', group: 'down', isInTrial: false },
    action: 'wait',
    fault: 'outage'
  },
  {
    name: 'worker-connection-error',
    when: {
      signal,
      process: 'worker',
      stage: ['rolling-out', 'completed'],
      hasWorked: 'here',
      loggedConnectionError: true
    },
    action: 'wait',
    fault: 'outage'
  },
  // The web process serves meanwhile, so a restart of a service needs no switch of versions.
  {
    name: 'brief-worker-crashes',
    when: {
      signal: 'crash-loop',
      process: 'worker',
      stage: ['rolling-out', 'completed'],
      hasWorked,
      symptom: 'present'
    },
    action: 'wait',
    fault: 'unknown'
  },
  {
    name: 'recent-crash-loop',
    when: {
      signal: 'crash-loop',
      stage: 'rolling-out',
      isRecent: true,
      group: 'none',
      hasHostFault: false,
      loggedConnectionError: false
    },
    action: 'test-previous',
    fault: 'unknown'
  },
  {
    name: 'still-serving',
    when: { signal, isServing: true, isInTrial: false },
    action: 'wait',
    fault: 'unknown'
  },
  { name: 'process-failed', when: { signal }, action: 'test-previous', fault: 'unknown' }
]

/** Failures that are not the new version's own. */
const indirect: readonly Row[] = [
  // The rejected version could damage data that the operator is restoring.
  {
    name: 'rejected-by-operator',
    when: { signal: 'failed-rollback', isByOperator: true },
    action: 'wait',
    fault: 'unknown'
  },
  {
    name: 'old-connection-error',
    when: { signal: 'failed-rollback', loggedConnectionError: true, isServing: false },
    action: 'wait',
    fault: 'outage'
  },
  {
    name: 'old-cannot-start',
    when: { signal: 'failed-rollback' },
    action: 'retry',
    fault: 'unknown'
  },
  {
    name: 'member-shut-down',
    when: { signal: 'member-down', isByOperator: true },
    action: 'continue',
    fault: 'host'
  },
  { name: 'member-harmed', when: { signal: 'member-down' }, action: 'ask', fault: 'unknown' },
  {
    name: 'traffic-in-outage',
    when: { signal: 'traffic', group: 'down' },
    action: 'wait',
    fault: 'outage'
  },
  {
    name: 'traffic-after-boot',
    when: { signal: 'traffic', stage: 'completed', followsNodeStart: true },
    action: 'wait',
    fault: 'host'
  },
  { name: 'traffic-counts', when: { signal: 'traffic' }, action: 'continue', fault: 'unknown' },
  {
    name: 'late-host-fault',
    when: { signal: 'late-failure', hasHostFault: true },
    action: 'wait',
    fault: 'host'
  },
  // A completed release is blamed only by its rollback, however long an outage lasts.
  {
    name: 'late-after-completion',
    when: { signal: 'late-failure', stage: 'completed', oldVersion: 'untested' },
    action: 'wait',
    fault: 'unknown'
  },
  {
    name: 'late-failure-counts',
    when: { signal: 'late-failure' },
    action: 'continue',
    fault: 'unknown'
  }
]

export const processRows: readonly Row[] = [
  ...forVariables,
  ...withOldVersion,
  ...beforeTest,
  ...indirect
]
