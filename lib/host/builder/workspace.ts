import { toText } from '../../core/base/bytes.ts'
import { isOtaError, OtaError, attempt } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'
import { GIB, MINUTE, MIB } from '../../core/base/units.ts'
import { runJailed, type Jail } from '../sandbox/jail/jail.ts'
import type { JailExit, JailLimits, Mount } from '../sandbox/jail/job.ts'

/** The folder and jail in which one source is checked out and built. */
export interface BuildWorkspace {
  readonly disk: Disk
  readonly jail: Jail
  /** Must not exist yet. Jailed programs may write all of it. */
  readonly folder: string
  /** The git executable; `git` by default. */
  readonly git?: string | undefined
  readonly signal?: AbortSignal | undefined
}

/** A fixed path, so that no host path ends up in the build output. */
export const buildMountPoint = '/build'

/** Limits for inspecting a source; the recipe sets those of the build. */
const defaultLimits: JailLimits = {
  timeMs: 10 * MINUTE,
  memoryBytes: 2 * GIB,
  tmpBytes: 64 * MIB,
  fileBytes: GIB,
  outputBytes: 32 * MIB,
  // Counted for the user that all jails share.
  processes: 512
}

/** A command and its mounts. */
export interface BuildCommand {
  readonly argv: readonly string[]
  readonly env: ReadonlyMap<string, string>
  readonly writable: readonly Mount[]
  readonly readOnly?: readonly Mount[]
  readonly limits?: JailLimits
}

/** Runs a command in the jail. The caller checks the exit status. */
export async function runInWorkspace(
  { jail, signal }: BuildWorkspace,
  job: BuildCommand
): Promise<JailExit> {
  const { argv, env, writable, readOnly = [], limits = defaultLimits } = job
  const cwd = writable.some(({ at }) => at === buildMountPoint) ? buildMountPoint : '/tmp'
  return await runJailed(jail, { argv, cwd, readOnly, writable, env, limits, signal })
}

/**
 * Removes the workspace. Inaccessible or very deep folders left by a build are removed from inside
 * the jail, whose user owns them.
 */
export async function removeWorkspace(workspace: BuildWorkspace): Promise<void> {
  const { disk, folder } = workspace
  if (!isOtaError(await attempt(() => disk.remove(folder)))) return
  const argv = ['sh', '-c', 'chmod -R u+rwx tree; rm -rf tree/*']
  const writable = [{ path: folder, at: buildMountPoint }]
  await runInWorkspace({ ...workspace, signal: undefined }, { argv, env: new Map(), writable })
  await disk.remove(folder)
}

/** Skips npm's leading lines, which hold only an error code. */
function isErrorLine(line: string): boolean {
  return /\berror\b/i.test(line) && !/^npm (error|ERR!)( code .*)?$/.test(line.trim())
}

/** Keeps the first and last lines, where programs print their errors. */
function startAndEnd(lines: readonly string[]): string {
  const cut = lines.map((line) => line.slice(0, 200))
  if (cut.length <= 30) return cut.join('\n')
  return [...cut.slice(0, 10), '…', ...cut.slice(-20)].join('\n')
}

/** A `CANNOT_BUILD` error with the command's exit status and output. */
export function buildCommandError(
  label: string,
  end: JailExit,
  limits: JailLimits = defaultLimits
): OtaError {
  const lines = toText(end.output).trim().split('\n')
  const errorLine = lines.find((line) => isErrorLine(line))
  const how = end.timedOut
    ? `took longer than ${limits.timeMs / 1_000} s`
    : end.overflowed
      ? `printed more than ${limits.outputBytes} bytes`
      : `ended with ${end.signal ?? end.exit}`
  return new OtaError('CANNOT_BUILD', `${label} ${how}`, {
    hint: (errorLine ?? lines.at(-1))?.slice(0, 300) || 'the command printed nothing',
    facts: { exit: end.exit, signal: end.signal, output: startAndEnd(lines) }
  })
}
