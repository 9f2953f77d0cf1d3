/** `ota-node exec`: runs a command as the installed release runs its app. */
import { statSync } from 'node:fs'
import { constants } from 'node:os'
import { isatty } from 'node:tty'
import { OtaError } from '../../../core/base/errors.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { readConfig } from '../../../host/config/read-config.ts'
import { launchedUser } from '../../../daemon/run/launched-user.ts'
import { Home } from '../../../host/deploy/home/home.ts'
import { recordingFiles } from '../../../host/deploy/state/command-files.ts'
import { markInUse } from '../../../host/deploy/home/running-commands.ts'
import { runners } from '../../../host/deploy/runners/registry.ts'
import { placeholderExpander, spawnOrder } from '../../../host/deploy/spec/environment.ts'
import { readInstallation, type Installation } from '../../../host/deploy/spec/installation.ts'
import { realDisk } from '../../../host/system/disk.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { resolveConfigFile, resolveHome } from '../paths.ts'

/** Braces have other meanings too, as in a program for jq or awk. This is clearly meant as a path. */
const pathArgument = /^-[\w-]+=\{(?:state|config|tree)\}|^\{(?:state|config|tree)\}\//

export async function exec(context: CommandContext): Promise<CommandResult> {
  const argv = [...context.args, ...(context.rest ?? [])]
  if (argv.length === 0) {
    throw new OtaError('USAGE', 'exec needs a command', { hint: 'for a shell: ota-node exec sh' })
  }
  const installed = await findInstallation(context)
  const { home, spec, gen, paths } = installed
  if (context.dryRun) return { message: `would run ${argv.join(' ')} in ${paths.tree}` }
  const isLiteral = !context.flags.has('expand')
  const unfilled = isLiteral ? argv.find((word) => pathArgument.test(word)) : undefined
  if (unfilled !== undefined)
    context.out.warnOnStderr(
      `${escapeText(unfilled)} is passed as it is; to fill it in, use: ota-node exec --expand`
    )
  const unmark = markInUse(home, spec.release)
  const terminals = [0, 1, 2].filter((fd) => isatty(fd))
  const { TERM } = context.terminal.env
  const env = { ...(TERM !== undefined && { TERM }), ...spec.env }
  const app = { ...installed, spec: { ...spec, env } }
  // The command decides what a signal means.
  for (const name of ['SIGINT', 'SIGTERM']) process.removeAllListeners(name)
  const bounds = { timeMs: context.timeoutMs ?? Infinity, isAttached: true }
  const order = spawnOrder(app.spec, gen, paths)
  const run = () =>
    runners.of(spec).program?.run(app, argv, { ...bounds, isLiteral }) ??
    home.commands.run(isLiteral ? argv : argv.map(placeholderExpander(spec, paths)), {
      ...bounds,
      cwd: order.cwd,
      env: order.env
    })
  const { end, output } = await recordingFiles(installed, run).finally(unmark)
  // An ordinary exit fails to restore the settings of a terminal that has hung up.
  if (!terminals.every((fd) => isatty(fd)))
    process.removeAllListeners('SIGHUP').kill(process.pid, 'SIGHUP')
  if (end.timedOut) throw new OtaError('TIMEOUT', 'the command was killed at its time limit')
  if (output !== '') context.out.warn(output)
  const signals: Readonly<Record<string, number>> = { ...constants.signals }
  return { exit: end.exit ?? 128 + (signals[end.signal ?? ''] ?? 0) }
}

async function findInstallation(context: CommandContext): Promise<Installation> {
  const [disk, path] = [realDisk(), resolveHome(context)]
  const owner = statSync(path, { throwIfNoEntry: false })?.uid
  // Root must not run what another user's home prescribes.
  if (owner !== undefined && owner !== process.getuid?.()) {
    throw new OtaError('NO_PERMISSION', `the home ${path} belongs to user ${owner}`, {
      hint: `run the command again with sudo${owner === 0 ? '' : ` -u '#${owner}'`}`
    })
  }
  const pointer = await new Home(disk, path).pointer()
  if (pointer === null) {
    throw new OtaError('NOTHING_TO_DO', `no release is installed in ${path}`, {
      hint: 'see: ota-node status'
    })
  }
  const flags = { app: { envFile: null } }
  const { config } = await readConfig({ ...resolveConfigFile(context), env: {}, flags })
  const home = new Home(disk, path, await launchedUser(path, config.app.user))
  await home.provideNode()
  return await readInstallation({ disk, home }, pointer)
}
