/** Resolves the home, configuration file and control socket from flags and environment. */
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import type { CommandContext } from '../shared/program.ts'

/**
 * Returns `--home`, or `$XDG_STATE_HOME/upswell/node`. As in the XDG specification, an empty
 * variable counts as unset.
 */
export function resolveHome(context: CommandContext): string {
  if (context.home !== null) return resolve(context.home)
  const { env } = context.terminal
  const state = env['XDG_STATE_HOME'] || join(env['HOME'] ?? homedir(), '.local', 'state')
  return join(state, 'upswell', 'node')
}

/**
 * Returns `--config`, else `ota-node.toml` in `--home`, else
 * `$XDG_CONFIG_HOME/upswell/ota-node.toml`.
 */
export function resolveConfigFile(context: CommandContext): {
  readonly file: string
  readonly named: boolean
} {
  if (context.config !== null) return { file: resolve(context.config), named: true }
  if (context.home !== null)
    return { file: join(resolveHome(context), 'ota-node.toml'), named: false }
  const { env } = context.terminal
  const folder = env['XDG_CONFIG_HOME'] || join(env['HOME'] ?? homedir(), '.config')
  return { file: join(folder, 'upswell', 'ota-node.toml'), named: false }
}

/** Returns a path to the daemon's socket that fits the length limit for socket paths. */
export async function controlSocket(context: CommandContext): Promise<string> {
  const folder = join(resolveHome(context), 'run')
  // Imported on demand: the launcher loads this file and must use little memory.
  const { socketPath } = await import('../../host/launcher/socket-path.ts')
  return socketPath(folder, 'ctl.sock')
}
