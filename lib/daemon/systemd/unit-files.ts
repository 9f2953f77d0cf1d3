/**
 * Generates a home's systemd units. `install` compares installed units with this text, so any
 * change to it, even to a comment line, must be handled in `isOutdatedUnit`.
 */
import { isIPv4, isIPv6 } from 'node:net'
import { OtaError } from '../../base/errors.ts'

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
}

/** A unit's file name and content. */
export interface UnitFile {
  readonly file: string
  readonly text: string
}

/** Exit codes that a restart cannot fix: invalid configuration and unsupported era. */
const fatalExitCodes = '2 40'
/** The launcher enforces `stop.timeout` itself; this exceeds the longest one plus the drain. */
const stopSeconds = 3_700
/** Exit codes after SIGINT and SIGTERM. */
const successLine = 'SuccessExitStatus=130 143'

const namePattern = /^[A-Za-z0-9][A-Za-z0-9.-]{0,63}$/

/** Returns the service and socket units. Throws `USAGE` for values systemd would misread. */
export function unitFiles(unit: UnitOptions): readonly UnitFile[] {
  checkUnit(unit)
  const sockets = unit.sockets.map((socket): UnitFile => ({
    file: socketFile(unit.name, socket.name),
    text: socketText(unit, socket)
  }))
  return [{ file: serviceFile(unit.name), text: serviceText(unit) }, ...sockets]
}

/** Whether `found` is `text` as an earlier version generated it, and so safe to replace. */
export function isOutdatedUnit(found: string, text: string): boolean {
  const earlier = text
    .replace(`${successLine}\n`, '')
    .replace(`TimeoutStopSec=${stopSeconds}`, 'TimeoutStopSec=60')
  return found === earlier
}

function serviceFile(name: string): string {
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

function serviceText({ name, home, config, program, sockets }: UnitOptions): string {
  const args = [...program, 'run', '--home', home]
  const start = config === null ? args : [...args, '--config', config]
  const socketUnits = sockets.map((socket) => socketFile(name, socket.name))
  return joinLines([
    '# Written by `ota-node install`. Changes belong into a drop-in:',
    `# systemctl edit ${serviceFile(name).replace('.service', '')}`,
    '[Unit]',
    `Description=Upswell node ${name}`,
    'Wants=network-online.target',
    'After=network-online.target',
    'StartLimitIntervalSec=0',
    '',
    '[Service]',
    'Type=exec',
    `ExecStart=${start.map(quoteArg).join(' ')}`,
    ...(socketUnits.length === 0 ? [] : [`Sockets=${socketUnits.join(' ')}`]),
    'Restart=always',
    'RestartSec=1',
    `RestartPreventExitStatus=${fatalExitCodes}`,
    successLine,
    '# SIGTERM to the launcher alone, which lets the app finish first.',
    'KillMode=mixed',
    `TimeoutStopSec=${stopSeconds}`,
    '# One process that needed too much memory must not end the others.',
    'OOMPolicy=continue',
    '# The launcher makes control groups for the app, and drops its rights: no User= here.',
    'Delegate=yes',
    'LimitNOFILE=65536',
    'UMask=0077',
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

/** Quotes an `ExecStart` argument, escaping `%` specifiers and `$` variables. */
function quoteArg(arg: string): string {
  const safe = arg.replaceAll('%', '%%').replaceAll('$', '$$$$')
  if (/^[\w@%+=:,./$-]+$/.test(safe)) return safe
  return `"${safe.replaceAll('\\', '\\\\').replaceAll('"', '\\"')}"`
}

function isListenStream(address: string): boolean {
  const [, v6 = '', v4 = '', port] = /^(?:\[([\w:.]+)\]|([\d.]+)):(\d+)$/.exec(address) ?? []
  return (isIPv6(v6) || isIPv4(v4)) && Number(port) > 0 && Number(port) <= 65_535
}

function checkUnit({ name, home, config, program, sockets }: UnitOptions): void {
  if (!namePattern.test(name)) {
    throw new OtaError('USAGE', `"${name}" is not a valid service name`, {
      hint: 'pass --name NAME with only letters, digits, dots and dashes'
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
