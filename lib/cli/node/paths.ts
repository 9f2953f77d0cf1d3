/** Resolves the home, configuration file and control socket from flags and environment. */
import { existsSync, lstatSync, readlinkSync, realpathSync } from 'node:fs'
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import { attempt, isOtaError, OtaError } from '../../core/base/errors.ts'
import { bestEffort } from '../../host/system/system-errors.ts'
import type { CommandContext } from '../shared/program.ts'
import type { DaemonRequest } from '../../net/control/client.ts'
import type { OutputValue } from '../shared/output.ts'

/**
 * Returns `--home`, or `$XDG_STATE_HOME/upswell/node`. As in the XDG specification, an empty
 * variable counts as unset.
 */
export function resolveHome(context: CommandContext): string {
  if (context.home !== null) return followLink(resolve(context.home))
  const { env } = context.terminal
  const state = env['XDG_STATE_HOME'] || join(env['HOME'] ?? homedir(), '.local', 'state')
  return followLink(join(state, 'upswell', 'node'))
}

/** The operator may link a home to another disk. Links inside a home are never followed. */
function followLink(home: string): string {
  let isLink = false
  bestEffort(() => (isLink = lstatSync(home).isSymbolicLink()))
  if (!isLink) return home
  if (existsSync(home)) return realpathSync(home)
  const text = `the home ${home} is a link to ${readlinkSync(home)}, which cannot be reached`
  throw new OtaError('CONFIG_INVALID', text, { hint: 'mount its disk, or create that folder' })
}

/**
 * Returns `--config`, else `ota-node.toml` in `--home`, else
 * `$XDG_CONFIG_HOME/upswell/ota-node.toml`, unless only the default home has such a file.
 */
export function resolveConfigFile(context: CommandContext): { file: string; named: boolean } {
  if (context.config !== null) return { file: resolve(context.config), named: true }
  const inHome = join(resolveHome(context), 'ota-node.toml')
  if (context.home !== null) return { file: inHome, named: false }
  const { env } = context.terminal
  const folder = env['XDG_CONFIG_HOME'] || join(env['HOME'] ?? homedir(), '.config')
  const file = join(folder, 'upswell', 'ota-node.toml')
  return { file: !existsSync(file) && existsSync(inHome) ? inHome : file, named: false }
}

/** Calls a route of the home's daemon, which returns a `T`. Throws `NO_PEERS` if none answers. */
export async function askDaemon<T = OutputValue>(
  context: CommandContext,
  request: string | DaemonRequest
): Promise<T> {
  const folder = join(resolveHome(context), 'run')
  // Imported on demand: the launcher loads this file and must use little memory.
  const { socketPath } = await import('../../host/launcher/unix-socket.ts')
  const { callDaemon } = await import('../../net/control/client.ts')
  const call = typeof request === 'string' ? { method: 'GET' as const, path: request } : request
  try {
    return (await callDaemon(socketPath(folder, 'ctl.sock'), call)) as T
  } catch (error) {
    const isUnreachable = isOtaError(error, 'NO_PEERS') && error.cause !== undefined
    throw (isUnreachable ? await blockedDaemonError(context, folder) : null) ?? error
  }
}

/** A daemon has no settings to fall back to if its predecessor was older than 0.31.0. */
async function blockedDaemonError(context: CommandContext, run: string): Promise<OtaError | null> {
  if (!existsSync(join(run, 'launcher.pid'))) return null
  const { runningPid } = await import('../../host/launcher/process/pid-files.ts')
  if (runningPid(run, 'launcher.pid') === null) return null
  const { readConfig } = await import('../../host/config/read-config.ts')
  const found = await attempt(() =>
    readConfig({ ...resolveConfigFile(context), env: {}, flags: {} })
  )
  if (!isOtaError(found)) return null
  return new OtaError('NO_PEERS', `the node runs, but its daemon cannot start: ${found.message}`, {
    hint: 'correct that, and the daemon starts within a minute; see: ota-node config check'
  })
}
