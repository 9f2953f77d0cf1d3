/** Declares the `processes` section of `ota.json`, and the sections that a process can override. */
import { GIB, MIB } from '../../base/units.ts'
import type { Field } from './field.ts'
import { imageUser } from './image-section.ts'
import { defaultProbe, processProbe } from './probes.ts'
import { mainProcess, processNamePattern } from './process-names.ts'
import { cronProblem, isTimeZone, type Schedule } from './schedule.ts'
import { probeBadFor, probeInterval, probeTime } from './service-sections.ts'
import {
  integer,
  keysMatching,
  oneOf,
  portlessCommand,
  seconds,
  section,
  table,
  text,
  variables,
  withNames
} from './shape.ts'
import { stopTargets } from './stop-target.ts'

export const processesMax = 16

const stopSignal = oneOf('SIGTERM', 'SIGINT', 'SIGQUIT', 'SIGHUP', 'SIGUSR1', 'SIGUSR2')
const stopTime = seconds(0, 3_600)
const stopTarget = oneOf(...stopTargets).map((target, field, { isImage }) =>
  target === 'group' && isImage
    ? field.fail('cannot be "group" with "image"', 'use an entrypoint such as "tini -g"')
    : target
)

export const stop = section('stop', {
  signal: stopSignal.default('SIGTERM'), // The signal that asks the app to exit.
  timeout: stopTime.default(30), // Time after the signal at which the app is killed.
  // Who gets the signal: the whole process `group`, or only the `process` behind any wrappers. The
  // default is `group`, except for Celery, RQ and Resque. An image allows only `process`. See
  // docs/processes.md#stopping.
  target: stopTarget.optional()
})

/** Null stands for the setting of the release. */
const processStop = section('processStop', {
  signal: stopSignal.orNull(), // The signal that asks it to finish its job and exit.
  timeout: stopTime.orNull(), // Time to finish its job, after which it is killed.
  // Like the release's `stop.target`, which it does not inherit.
  target: stopTarget.optional().with({ default: 'process' })
})

const bytesLimit = integer(MIB, 1_048_576 * GIB).orNull()
const pidsLimit = integer(1, 4_194_304).orNull()
const filesLimit = integer(16, 1_048_576).orNull()

export const limits = section('limits', {
  memory: bytesLimit, // Memory, at least 1 MiB.
  pids: pidsLimit, // Processes and threads.
  nofile: filesLimit, // Open files.
  disk: bytesLimit // Disk space, at least 1 MiB, for hooks and the shadow only.
})

const processLimits = section('processLimits', {
  memory: bytesLimit, // Memory, at least 1 MiB.
  pids: pidsLimit, // Processes and threads.
  nofile: filesLimit // Open files.
})

/** A worker has no control stream, and so no watchdog. */
const processHealth = section('processHealth', {
  // One of `http`, `tcp`, `command` and `alive`. By default, the process must stay up for 20
  // seconds.
  probe: processProbe.or(defaultProbe([])),
  interval: probeInterval, // Time between probes.
  timeout: probeTime.optional(), // Time limit of a probe; by default `interval`, within 1 to 5.
  // How long the probe may keep failing. After that, the node rolls back a version that is on
  // trial, and lists a problem for any other.
  badFor: probeBadFor
})

const furtherProcess = section('furtherProcess', {
  // Its command, as in `start`, but without a port. In an image it follows the entrypoint.
  start: portlessCommand,
  // Instances on each node that runs it. It cannot be used with `schedule`.
  count: integer(1, 64).default(1),
  // With `one`, a single node of the channel runs it, and another takes over when that node is
  // lost. A network partition can make two nodes run it. The default is `one` with a `schedule`,
  // and otherwise `all`.
  servers: oneOf('all', 'one').optional(),
  // When to run it: the five fields of cron, such as `0 3 * * *`, or a name such as `@daily`. A run
  // never overlaps the one before it.
  schedule: text(128).orNull(),
  tz: text(64).default('UTC'), // The IANA time zone of `schedule`.
  // With `schedule`: time after which a run and its background tasks get the stop signal, and the
  // run has failed. By default there is no limit.
  timeout: seconds(1, 7 * 86_400).optional(),
  env: variables, // Variables that replace those of the same name, wherever those were set.
  stop: processStop.orEmpty(), // Overrides the release's `stop`.
  health: processHealth.optional(), // A probe for each instance. It cannot be used with `schedule`.
  // Overrides the release's `limits`, which apply to each instance separately.
  limits: processLimits.orEmpty(),
  user: imageUser.orNull() // Overrides `image.user`. Only for an image.
}).map(({ start, count, servers, schedule: cron, tz, ...rest }, field, { isImage }) => {
  const schedule = cron === null ? null : checkSchedule({ cron, tz }, field)
  if (schedule === null) {
    const hint = 'for the time that a worker has to finish its job, set "stop.timeout"'
    field.refuse('tz', 'requires "schedule"')
    field.refuse('timeout', 'requires "schedule"', hint)
  } else {
    if (count > 1) field.refuse('count', 'cannot be used with "schedule"')
    field.refuse('health', 'cannot be used with "schedule"')
  }
  if (!isImage)
    field.refuse('user', 'needs "image"', "a folder's processes run as the node's [app] user")
  return {
    start,
    count,
    servers: servers ?? (schedule === null ? 'all' : 'one'),
    schedule,
    ...rest
  }
})

export const processes = table(processesMax, furtherProcess, checkName)
  .with({ maxProperties: processesMax, ...keysMatching(processNamePattern) })
  .map(withNames)
  .map((all) => (all.length === 0 ? undefined : all))

function checkName(name: string, field: Field): void {
  if (name === mainProcess)
    field.fail(`"${name}" is the name of the process of "start"`, 'move its command to "start"')
  const hint = 'use up to 32 lower-case letters, digits, "-" and "_", except "all"'
  if (!processNamePattern.test(name) || name === 'all') field.fail('invalid process name', hint)
}

function checkSchedule({ cron, tz }: Schedule, field: Field): Schedule {
  const problem = cronProblem(cron)
  const hint = 'write minute, hour, day, month and weekday, such as "0 3 * * *" for 03:00 each day'
  if (problem !== null)
    field.refuse('schedule', `"${cron}" is not a cron schedule: ${problem}`, hint)
  if (tz !== 'UTC' && !isTimeZone(tz))
    field.refuse('tz', `"${tz}" is not a time zone`, 'use an IANA name, such as "Europe/Berlin"')
  return { cron: cron.trim(), tz }
}
