/**
 * Generates a home's systemd units. `install` compares installed units with this text, so any
 * change to it, even to a comment line, must be listed in `versionLines`.
 */
import { isIPv4, isIPv6 } from 'node:net'
import { OtaError } from '../../core/base/errors.ts'
import { isRestrictionLine, restrictionLines, type Restriction } from './restricted-service.ts'
import { mountUnit, quoteArg, quotePath } from './unit-syntax.ts'

export interface UnitOptions {
  /** The instance name in `ota-node@NAME.service`. */
  readonly name: string
  /** Absolute paths. */
  readonly home: string
  readonly config: string | null
  /** The command that runs `ota-node`. */
  readonly program: readonly string[]
  /** Sockets that systemd keeps open while the launcher restarts. */
  readonly sockets: readonly { readonly name: string; readonly address: string }[]
  /** `journal` logs readable events and the app's output; `json` logs only JSON events. */
  readonly log: 'journal' | 'json'
  /** Those of `databaseUnits` that the node is ordered after; all by default. */
  readonly after?: readonly string[]
  /** The mount point of `persist/`, if it has its own. */
  readonly persistMount?: string | null
}

export type SeederOptions = Omit<UnitOptions, 'sockets' | 'log' | 'after'>

/** A unit's file name and content. */
export interface UnitFile {
  readonly file: string
  readonly text: string
}

/** Exit codes that a restart cannot fix: invalid configuration (2) and `ERA_UNSUPPORTED` (40). */
const fatalExitCodes = '2 40'
/** The launcher enforces `stop.timeout` itself; this exceeds the longest one plus the drain. */
const stopSeconds = 3_700
const journalLine = 'Environment=OTA_NODE_LOG=journal'

/** The usual units of databases, queues and caches. systemd ignores those that a server lacks. */
export const databaseUnits: readonly string[] = [
  ...['', '-14', '-15', '-16', '-17', '-18'].map((version) => `postgresql${version}`),
  ...'pgbouncer mysql mysqld mariadb mongod elasticsearch opensearch memcached'.split(' '),
  ...'redis redis-server valkey valkey-server rabbitmq-server nats-server beanstalkd'.split(' '),
  // A database can run in a container.
  'docker'
].map((name) => `${name}.service`)
const orderComment = '# At a shutdown, these stop only after the app has finished its jobs.'

export function orderLines(units: readonly string[]): readonly string[] {
  return units.length === 0 ? [] : [orderComment, `After=${units.join(' ')}`]
}

const namePattern = /^[A-Za-z0-9][A-Za-z0-9.-]{0,63}$/

/** Derives a valid service name from a file name. It is empty if no character is usable. */
export function serviceName(text: string): string {
  return text
    .replaceAll(/[^A-Za-z0-9.-]+/g, '-')
    .replace(/^[.-]+/, '')
    .slice(0, 64)
}

/** Throws `USAGE` for values that systemd would misread. */
export function serviceUnit(unit: UnitOptions): UnitFile {
  checkUnit(unit)
  return { file: serviceFile(unit.name), text: serviceText(unit) }
}

/** The unit of a seeder. Without a restriction it runs as root. Throws like `serviceUnit`. */
export function seederUnit(unit: SeederOptions, restriction: Restriction | null): UnitFile {
  const options = { ...unit, sockets: [], log: 'journal', after: [] } as const
  checkUnit(options)
  const text = joinLines([
    ...unitSection(options, 'seeder'),
    '[Service]',
    'Type=exec',
    startLine(options, 'seed'),
    'Restart=always',
    'RestartSec=1',
    `RestartPreventExitStatus=${fatalExitCodes}`,
    'SuccessExitStatus=130 143',
    'LimitNOFILE=65536',
    'UMask=0077',
    `SyslogIdentifier=ota-node@${unit.name}`,
    journalLine,
    ...(restriction === null ? [] : restrictionLines(restriction)),
    '',
    '[Install]',
    'WantedBy=multi-user.target'
  ])
  return { file: serviceFile(unit.name), text }
}

/** Returns the service and socket units. Throws like `serviceUnit`. */
export function unitFiles(unit: UnitOptions): readonly UnitFile[] {
  const sockets = unit.sockets.map((socket): UnitFile => ({
    file: socketFile(unit.name, socket.name),
    text: socketText(unit, socket)
  }))
  return [serviceUnit(unit), ...sockets]
}

/**
 * Whether `found` is `text` as any version or installation of Upswell generated it, and so safe to
 * replace.
 */
export function isOutdatedUnit(found: string, text: string): boolean {
  return stableLines(found) === stableLines(text)
}

/** Marks the generated `After=` line, to tell it from one that the operator has added. */
const persistComment = '# The disk of persist/'

/** The generated lines that some version lacks or writes differently. */
const versionLines = [
  /^Type=(?:exec|notify)$/,
  /^TimeoutStopSec=(?:60|3700)$/,
  /^LimitNOFILE=(?:65536|1048576)$/,
  /^(?:NotifyAccess=all|TimeoutStartSec=infinity|SuccessExitStatus=130 143)$/,
  /^(?:ConditionPathExists=.*ota-node(?:\.js)?|RequiresMountsFor=.*)$/,
  /^(?:SyslogIdentifier=ota-node@\S+|ExecReload=.*USR2.*|Environment=OTA_NODE_LOG=journal)$/
]

function stableLines(unit: string): string {
  // oxlint-disable-next-line messages/no-matching -- It reads a unit file.
  const isSeeder = /^Description=Upswell seeder /m.test(unit)
  return unit
    .replaceAll(/^(#.*)\nAfter=(.*)\n/gm, (lines, comment: string, names: string) =>
      // oxlint-disable-next-line messages/no-matching -- It reads a unit file.
      (comment === persistComment && /^\S+\.mount$/.test(names)) ||
      // oxlint-disable-next-line messages/no-matching -- It reads a unit file.
      (comment === orderComment && names.split(' ').every((name) => databaseUnits.includes(name)))
        ? ''
        : lines
    )
    .replace(/^ExecStart=(?:"[^"]*"|\S+) (?:"[^"]*|\S*)\/ota-node\.js"? /m, 'ExecStart=')
    .split('\n')
    .filter((line) => !versionLines.some((pattern) => pattern.test(line)))
    .filter((line) => !isSeeder || !isRestrictionLine(line))
    .join('\n')
}

/** The log format of an installed service unit. */
export function logFormatOf(unit: string): UnitOptions['log'] {
  return unit.split('\n').includes(journalLine) ? 'journal' : 'json'
}

export function serviceFile(name: string): string {
  return `ota-node@${name}.service`
}

/** Whether `file` is a unit of the instance `name`. */
export function isUnitOf(file: string, name: string): boolean {
  if (file === serviceFile(name)) return true
  const start = socketFile(name, '').replace('.socket', '')
  // Instance names have no underscore, so this prefix cannot match another instance.
  return file.startsWith(start) && /^[a-z0-9]+\.socket$/.test(file.slice(start.length))
}

function socketFile(name: string, listen: string): string {
  return `ota-node@${name}_${listen}.socket`
}

function unitSection(unit: UnitOptions, role: string): string[] {
  const { name, home, config, program, after = databaseUnits, persistMount = null } = unit
  const mounted = config === null ? [home] : [home, config]
  return [
    '# Written by `ota-node install`. Changes belong into a drop-in:',
    `# systemctl edit ${serviceFile(name).replace('.service', '')}`,
    '[Unit]',
    `Description=Upswell ${role} ${name}`,
    'Wants=network-online.target',
    'After=network-online.target',
    ...orderLines(after),
    `RequiresMountsFor=${mounted.map(quotePath).join(' ')}`,
    // Only an order: without the disk, the node must run in order to report that and to wait for it.
    ...(persistMount === null ? [] : [persistComment, `After=${mountUnit(persistMount)}`]),
    // The unit remains when the package is removed, and must then not start.
    `ConditionPathExists=${program.at(-1)?.replaceAll('%', '%%')}`,
    'StartLimitIntervalSec=0',
    ''
  ]
}

function startLine({ home, config, program }: UnitOptions, command: string): string {
  const args = [
    ...program,
    command,
    '--home',
    home,
    ...(config === null ? [] : ['--config', config])
  ]
  return `ExecStart=${args.map(quoteArg).join(' ')}`
}

function serviceText(unit: UnitOptions): string {
  const { name, sockets, log } = unit
  const socketUnits = sockets.map((socket) => socketFile(name, socket.name))
  return joinLines([
    ...unitSection(unit, 'node'),
    '[Service]',
    'Type=notify',
    'NotifyAccess=all',
    'TimeoutStartSec=infinity',
    startLine(unit, 'run'),
    ...(socketUnits.length === 0 ? [] : [`Sockets=${socketUnits.join(' ')}`]),
    'Restart=always',
    'RestartSec=1',
    `RestartPreventExitStatus=${fatalExitCodes}`,
    'SuccessExitStatus=130 143',
    '# SIGTERM to the launcher alone, which lets the app finish first.',
    'KillMode=mixed',
    `TimeoutStopSec=${stopSeconds}`,
    '# One process that needed too much memory must not end the others.',
    'OOMPolicy=continue',
    '# The launcher makes control groups for the app, and drops its rights: no User= here.',
    'Delegate=yes',
    // The most that a release can ask for.
    'LimitNOFILE=1048576',
    'UMask=0077',
    // A minimal Debian has no /bin/kill.
    "ExecReload=/bin/sh -c 'kill -USR2 $MAINPID'",
    `SyslogIdentifier=ota-node@${name}`,
    ...(log === 'journal' ? [journalLine] : []),
    '',
    '[Install]',
    'WantedBy=multi-user.target'
  ])
}

function socketText(
  { name }: UnitOptions,
  socket: { readonly name: string; readonly address: string }
): string {
  return joinLines([
    '# Written by `ota-node install --socket`.',
    '[Unit]',
    `Description=Socket ${socket.name} of Upswell node ${name}`,
    '',
    '[Socket]',
    `ListenStream=${socket.address}`,
    `FileDescriptorName=${socket.name}`,
    `Service=${serviceFile(name)}`,
    '',
    '[Install]',
    'WantedBy=sockets.target'
  ])
}

function joinLines(lines: readonly string[]): string {
  return `${lines.join('\n')}\n`
}

function isListenStream(address: string): boolean {
  const [, v6 = '', v4 = '', port] = /^(?:\[([\w:.]+)\]|([\d.]+)):(\d+)$/.exec(address) ?? []
  return (isIPv6(v6) || isIPv4(v4)) && Number(port) > 0 && Number(port) <= 65_535
}

function checkUnit({ name, home, config, program, sockets }: UnitOptions): void {
  if (!namePattern.test(name)) {
    throw new OtaError('USAGE', `"${name}" is not a valid service name`, {
      hint: 'use at most 64 letters, digits, dots and dashes'
    })
  }
  for (const text of [home, config ?? '/', ...program]) {
    if (/\p{Cc}/u.test(text)) throw new OtaError('USAGE', 'a path contains a control character')
  }
  for (const socket of sockets) {
    if (/^[a-z0-9]+$/.test(socket.name) && isListenStream(socket.address)) continue
    throw new OtaError('USAGE', `cannot create a socket unit for "${socket.name}"`, {
      hint: 'use a name of letters and digits, and an IP:PORT address with a non-zero port'
    })
  }
}
