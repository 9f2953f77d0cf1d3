/** Reads the `processes` section of `ota.json`, and the sections that a process can override. */
import { GIB, MIB } from '../../base/units.ts'
import { readEnv, readStart } from './commands.ts'
import { orEmpty, type Field } from './field.ts'
import { readUser } from './image-section.ts'
import { mainProcess, processNamePattern } from './process-names.ts'
import { cronProblem, isTimeZone, type Schedule } from './schedule.ts'
import { stopTargets } from './stop-target.ts'
import type { FurtherProcess, OtaJson } from './types.ts'
import { readHealth } from './service-sections.ts'

export const processesMax = 16

const countMax = 64
/** A week. */
const runSecondsMax = 604_800
const limitKeys = ['memory', 'pids', 'nofile'] as const
const keys = [
  'start',
  'count',
  'servers',
  'schedule',
  'tz',
  'timeout',
  'env',
  'health',
  'stop',
  'limits',
  'user'
] as const

export function readProcesses(field: Field, isImage: boolean): readonly FurtherProcess[] {
  return field.entries(processesMax).map(([name, value]) => {
    if (name === mainProcess) {
      value.fail(`"${name}" is the name of the process of "start"`, 'move its command to "start"')
    }
    if (!processNamePattern.test(name) || name === 'all') {
      value.fail(
        'invalid process name',
        'use up to 32 lower-case letters, digits, "-" and "_", except "all"'
      )
    }
    return readProcess(name, value, isImage)
  })
}

function readProcess(name: string, field: Field, isImage: boolean): FurtherProcess {
  const get = field.object(...keys)
  const schedule = get('schedule').or(null, (value) => readSchedule(value, get('tz')))
  const count = get('count').or(1, (value) => value.integer(1, countMax))
  if (schedule === null) get('tz').or(null, (value) => value.fail('requires "schedule"'))
  else if (count > 1) get('count').fail('cannot be used with "schedule"')
  const timeout = get('timeout').or({}, (value) =>
    schedule === null
      ? value.fail(
          'requires "schedule"',
          'for the time that a worker has to finish its job, set "stop.timeout"'
        )
      : { timeoutMs: value.seconds(1, runSecondsMax) }
  )
  if (schedule !== null)
    get('health').or(null, (value) => value.fail('cannot be used with "schedule"'))
  const user = get('user').or(null, readUser)
  if (user !== null && !isImage) {
    get('user').fail('needs "image"', "a folder's processes run as the node's [app] user")
  }
  return {
    name,
    start: readStart(get('start'), { ports: [], isImage }),
    count,
    servers: get('servers').or(schedule === null ? 'all' : 'one', (value) =>
      value.oneOf('all', 'one')
    ),
    schedule,
    ...timeout,
    env: get('env').or(new Map(), (value) => readEnv(value, isImage ? 'image' : 'process')),
    stop: readStop(get('stop'), isImage),
    ...get('health').or({}, (value) => ({ health: readProcessHealth(value, isImage) })),
    limits: readEachLimit(orEmpty(get('limits')).object(...limitKeys)),
    user
  }
}

function readProcessHealth(field: Field, isImage: boolean): NonNullable<FurtherProcess['health']> {
  // A worker or scheduled job has no control stream, and so no watchdog.
  field.object('probe', 'interval', 'timeout', 'badFor')
  const scope = { listen: [], namesPort: true, ports: [], isImage }
  const { watchdogMs: _, ...health } = readHealth(field, scope)
  return health
}

/** The node cannot connect to a process in an isolated container. */
export function checkProcessProbes({ image, processes = [] }: OtaJson, field: Field): void {
  const connecting = processes.find(({ health }) => health && 'listen' in health.probe)
  if (image?.isolation === undefined || connecting === undefined) return
  field.fail(
    `the probe of "${connecting.name}" cannot reach a port of an isolated container`,
    'use a "command" probe, which runs inside the container'
  )
}

function readSchedule(field: Field, zone: Field): Schedule {
  const cron = field.text(128)
  const problem = cronProblem(cron)
  if (problem !== null) {
    const hint =
      'write minute, hour, day, month and weekday, such as "0 3 * * *" for 03:00 each day'
    field.fail(`"${cron}" is not a cron schedule: ${problem}`, hint)
  }
  const tz = zone.or('UTC', (value) => value.text(64))
  if (tz !== 'UTC' && !isTimeZone(tz)) {
    zone.fail(`"${tz}" is not a time zone`, 'use an IANA name, such as "Europe/Berlin"')
  }
  return { cron: cron.trim(), tz }
}

/** Null stands for a key that is not set. */
export function readStop(field: Field, isImage: boolean): FurtherProcess['stop'] {
  const get = orEmpty(field).object('signal', 'timeout', 'target')
  const target = get('target').or(null, (value) => value.oneOf(...stopTargets))
  if (target === 'group' && isImage) {
    get('target').fail('cannot be "group" with "image"', 'use an entrypoint such as "tini -g"')
  }
  return {
    signal: get('signal').or(null, (value) =>
      value.oneOf('SIGTERM', 'SIGINT', 'SIGQUIT', 'SIGHUP', 'SIGUSR1', 'SIGUSR2')
    ),
    timeoutMs: get('timeout').or(null, (value) => value.seconds(0, 3_600)),
    ...(target && { target })
  }
}

export function readLimits(field: Field): OtaJson['limits'] {
  const get = orEmpty(field).object(...limitKeys, 'disk')
  return { ...readEachLimit(get), disk: get('disk').or(null, readBytes) }
}

function readEachLimit(get: (key: (typeof limitKeys)[number]) => Field): FurtherProcess['limits'] {
  return {
    memory: get('memory').or(null, readBytes),
    pids: get('pids').or(null, (value) => value.integer(1, 4_194_304)),
    nofile: get('nofile').or(null, (value) => value.integer(16, 1_048_576))
  }
}

function readBytes(field: Field): number {
  return field.integer(MIB, 1_048_576 * GIB)
}
