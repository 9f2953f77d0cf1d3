/** Runs the `activate` command of a release once. */
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { shellQuote } from '../../../../core/base/shell.ts'
import type { Reason } from '../../../../core/cutover/failure-reasons.ts'
import {
  activateText,
  allowActivateFlag
} from '../../../../core/records/ota-json/activate-section.ts'
import type { Activate } from '../../../../core/records/ota-json/types.ts'
import { removePidFile, runningPid, writePidFile } from '../../../launcher/process/pid-files.ts'
import { appPath } from '../../../sandbox/jail/app-node.ts'
import { runBounded, describeExit } from '../../../system/run-bounded.ts'
import { signalGroup } from '../../../system/deliver-signal.ts'
import type { FailureInput } from '../../diagnostics/failure-store.ts'
import type { RunnerContext } from '../../runner/runner.ts'
import { environment, placeholderExpander, spawnOrder } from '../../spec/environment.ts'
import type { Installation } from '../../spec/installation.ts'
import type { Home } from '../../home/home.ts'
import type { HostFault } from '../../requirements/requirement.ts'
import type { LocalApp } from '../../spec/runspec.ts'
import { permissionFor } from './data-spec.ts'

/** Why a release cannot be used. */
export type Refusal = Omit<FailureInput, 'release' | 'source'> & { readonly reason: Reason }

export interface ActivateResult {
  readonly output: string
  readonly refusal: Refusal | null
}

type Deps = Pick<RunnerContext, 'home' | 'local' | 'log'>

const pidFile = 'activate.pid'
const deniedPattern =
  /access denied|authentication required|not permitted|permission denied|no new privileges/i

/** Null if the operator lets the command run. */
export function refuseActivate({ home, local }: Deps, activate: Activate): Refusal | null {
  const requirement = permissionFor(activate)
  if (requirement === null) return null
  const found = checkPrivilege(activateText(activate.run), home, local())
  const fault = found && { ...found, requirement }
  return fault && { reason: fault.reason, message: 'cannot run on this machine', fault }
}

/** Aborting kills the command. So does the next call, also if it is another daemon's. */
export async function runActivate(
  deps: Deps,
  app: Installation,
  activate: Activate,
  signal: AbortSignal
): Promise<ActivateResult> {
  const { home, local, log } = deps
  const { spec, gen, paths } = app
  const denial = refuseActivate(deps, activate)
  if (denial !== null) return { output: '', refusal: denial }
  const earlier = runningPid(home.run, pidFile)
  if (earlier !== null) signalGroup(earlier, 'SIGKILL')
  const command = activateText(activate.run)
  const { env, allowActivate = [] } = local()
  const argv = activate.run.map(placeholderExpander(spec, paths))
  const bounds = {
    cwd: paths.tree,
    timeMs: activate.timeoutMs,
    signal,
    outputBytesMax: Infinity,
    keepsChildren: true,
    onSpawn: (pid: number) => writePidFile(home.run, pidFile, pid)
  }
  log('activate-started', { release: spec.release, command })
  const isAllowed = activate.privileged && allowActivate.includes(command)
  const { end, output } = isAllowed
    ? await runBounded(withUmask(argv), { ...bounds, env: { ...daemonEnvironment(app), ...env } })
    : await home.commands.run(argv, {
        ...bounds,
        env: { ...(home.user === null && userSession()), ...spawnOrder(spec, gen, paths).env }
      })
  if (signal.aborted) return { output, refusal: null }
  removePidFile(home.run, pidFile)
  if (end.exit === 0) return { output, refusal: null }
  const hint = deniedPattern.test(output) ? privilegeHint(deps, activate, isAllowed) : ''
  const message = `the activate command ${describeExit(end, activate.timeoutMs)}${hint}`
  log('activate-failed', { release: spec.release, message })
  const details = { exitCode: end.exit, signal: end.signal, output }
  return { output, refusal: { reason: 'activate', message, ...details } }
}

/** Has nothing that the release or the app user can change, since variables can load code. */
function daemonEnvironment({ spec, paths }: Installation): Readonly<Record<string, string>> {
  const { TMPDIR: _appFolder, ...env } = environment(paths, spec)
  return { ...env, ...userSession(), HOME: homedir(), PATH: appPath(dirname(process.execPath)) }
}

/** Lets `systemctl --user` find its manager. */
function userSession(): Readonly<Record<string, string>> {
  const { XDG_RUNTIME_DIR } = process.env
  return XDG_RUNTIME_DIR === undefined ? {} : { XDG_RUNTIME_DIR }
}

/** The node's own umask would hide the command's files from the service. */
function withUmask(argv: readonly string[]): readonly string[] {
  return process.platform === 'win32'
    ? argv
    : ['/bin/sh', '-c', 'umask 022 && exec "$@"', 'sh', ...argv]
}

function privilegeHint({ home }: Deps, { privileged }: Activate, isAllowed: boolean): string {
  if (home.user !== null && !privileged) {
    return ` as ${home.user.name}; if it needs root, remove "privileged": false from ota.json`
  }
  if (isAllowed || (process.getuid?.() ?? 0) === 0) return ''
  const file = join(home.path, 'ota-node.toml')
  return `; if it needs root, run the node as root, or use sudo and list the command under [app] allowActivate in ${file}`
}

/**
 * The fault if the operator has not allowed `command` to run with the daemon's privileges; else null.
 * Without a separate app user, every command of a release has those privileges anyway.
 */
export function checkPrivilege(
  command: string,
  { user, path: home }: Home,
  { allowActivate: allowed = [] }: LocalApp
): Omit<HostFault, 'requirement'> | null {
  if (user === null || allowed.includes(command)) return null
  // The setting is replaced as a whole, and a rollback needs the previous release's command.
  const all = [...allowed, command]
  const setup = `ota-node setup --home ${shellQuote(home)} ${all.map(allowActivateFlag).join(' ')}`
  const line = `allowActivate = ${JSON.stringify(all)}`
  return {
    reason: 'denied',
    text: `the activate command needs root, but releases run as ${user.name} here`,
    remedy: `to allow it, run: ${setup} (or put ${line} under [app] in ${join(home, 'ota-node.toml')} and restart the node)`
  }
}
