/**
 * Runs the system's programs that `setup` needs (systemctl, journalctl, useradd), and reads and writes unit
 * files.
 */

import { existsSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { fromText, toText } from '../../core/base/bytes.ts'
import { isOtaError, orNull, OtaError } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'
import { MINUTE } from '../../core/base/units.ts'
import { findProgram, systemPath } from '../../host/sandbox/jail/system-mounts.ts'
import { findUser } from '../../host/sandbox/privileges/app-user.ts'
import { runBounded } from '../../host/system/run-bounded.ts'
import { installedServices, unitFolder } from './installed-services.ts'
import { isUnitOf, type UnitFile } from './unit-files.ts'

/** A restart waits for the app's `stop.timeout`, which is at most an hour. */
const commandMs = 65 * MINUTE
const bounds = { cwd: '/', env: { PATH: systemPath }, timeMs: commandMs }

const packages: Readonly<Record<string, string>> = {
  systemctl: 'systemd',
  'systemd-notify': 'systemd',
  useradd: 'passwd (Debian, Ubuntu) or shadow-utils (RHEL)'
}

/** Throws unless this process can install and start a service. */
export async function requireServiceManager(): Promise<void> {
  if (!existsSync('/run/systemd/system')) {
    throw new OtaError('HOST_UNSUPPORTED', 'setup needs systemd, which is not running here', {
      hint: 'in a container or under another supervisor, use: ota-node run --invite FILE'
    })
  }
  if (process.getuid?.() !== 0) {
    throw new OtaError('NO_PERMISSION', 'only root can create a user and a service', {
      hint: 'run the command again with sudo'
    })
  }
  for (const [program, provider] of Object.entries(packages)) {
    if ((await findProgram(program, systemPath)) !== null) continue
    throw new OtaError('HOST_UNSUPPORTED', `the program ${program} is missing`, {
      hint: `install the package ${provider}`
    })
  }
}

/** Creates a system user without a login, and its group, unless the user exists. */
export async function ensureUser(name: string): Promise<void> {
  if ((await orNull(() => findUser(name), 'CONFIG_INVALID')) !== null) return
  const shell = (await findProgram('nologin', systemPath)) ?? '/bin/false'
  const login = ['--no-create-home', '--home-dir', '/nonexistent', '--shell', shell]
  await runTool(['useradd', '--system', '--user-group', ...login, name])
}

export async function systemctl(args: readonly string[], signal?: AbortSignal): Promise<string> {
  return await runTool(['systemctl', '--no-ask-password', ...args], signal)
}

/** A service and its sockets, which would start it again. */
export async function unitsOf(name: string): Promise<readonly string[]> {
  return (await readdir(unitFolder)).filter((file) => isUnitOf(file, name))
}

/** The installed service whose main process this is. */
export async function serviceOf(pid: number): Promise<string | null> {
  for (const { name } of await installedServices()) {
    const args = ['show', '--property=MainPID', '--value', `ota-node@${name}`]
    if ((await systemctl(args).catch(() => null)) === String(pid)) return name
  }
  return null
}

/** Whether the unit is running or starting. */
export async function isActive(unit: string): Promise<boolean> {
  const state = await systemctl(['show', '--property=SubState', '--value', unit])
  return ['running', 'start', 'reload'].includes(state)
}

/** The last lines that the unit has logged since `sinceMs`. */
export async function journalTail(
  unit: string,
  sinceMs: number,
  lines = 15
): Promise<readonly string[]> {
  const since = `--since=@${Math.floor(sinceMs / 1000)}`
  const argv = [
    'journalctl',
    '--quiet',
    '--output=cat',
    `--lines=${lines}`,
    since,
    `--unit=${unit}`
  ]
  const { end, output } = await runBounded(argv, bounds)
  return end.exit === 0 ? output.split('\n').filter((line) => line !== '') : []
}

async function runTool(argv: readonly string[], signal?: AbortSignal): Promise<string> {
  const { end, output } = await runBounded(argv, { ...bounds, ...(signal && { signal }) })
  if (end.exit === 0) return output.trim()
  const reason = output.trim().replaceAll(/\s*\n\s*/g, '; ') || `exit code ${end.exit}`
  throw new OtaError('HOST_UNSUPPORTED', `"${argv.join(' ')}" failed: ${reason}`, {
    hint: 'remove the cause, then run the same command again'
  })
}

/** The command that runs this installation's `ota-node`. */
export const ownProgram: readonly string[] = [
  process.execPath,
  fileURLToPath(new URL('../../../bin/ota-node.js', import.meta.url))
]

/** The text of an installed unit, or null. */
export async function readUnit(disk: Disk, folder: string, file: string): Promise<string | null> {
  const bytes = await disk.read(join(folder, file))
  return bytes === null ? null : toText(bytes)
}

export async function writeUnit(disk: Disk, folder: string, unit: UnitFile): Promise<void> {
  const path = join(folder, unit.file)
  try {
    await disk.makeFolder(folder, 0o755)
    await disk.writeDurable(path, fromText(unit.text))
    await disk.chmod(path, 0o644)
  } catch (cause) {
    if (!isOtaError(cause, 'NO_PERMISSION')) throw cause
    throw new OtaError('NO_PERMISSION', `${path} cannot be written`, {
      hint: 'run as root, or print the unit with --dry-run and install it manually',
      cause
    })
  }
}
