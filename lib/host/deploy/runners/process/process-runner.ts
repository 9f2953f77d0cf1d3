import { constants } from 'node:fs'
import { join, resolve, dirname } from 'node:path'
import { OtaError } from '../../../../core/base/errors.ts'
import type { Argv } from '../../../../core/records/ota-json/types.ts'
import { execErrno } from '../../../sandbox/privileges/drop.ts'
import { portExpander } from '../../../launcher/sockets/ports.ts'
import type { CommandResult } from '../../../system/run-bounded.ts'
import { systemPath } from '../../../sandbox/jail/system-mounts.ts'
import type { Runner, CommandBounds, RunningApp } from '../../runner/runner.ts'
import { runShadow, type JailRunResult } from '../../shadow/jail-run.ts'
import { defaultProxies } from '../../spec/default-proxies.ts'
import { selectedProcesses } from '../../spec/processes.ts'
import { mergeRunSpec, readOtaJson } from '../../spec/runspec.ts'
import { runHook } from '../../state/jailed-hook.ts'
import {
  environment,
  pathExpander,
  placeholderExpander,
  probeEnvironment,
  spawnOrder
} from '../../spec/environment.ts'
import type { Installation } from '../../spec/installation.ts'
import { type Requirement } from '../../requirements/requirement.ts'
import {
  appProgram,
  hintOf,
  liveSuspects,
  programsOf,
  programSuspects,
  type FailedStage,
  type Symptoms
} from '../../requirements/suspects.ts'
import { locateProgram } from '../../requirements/check-programs.ts'
import { isBuildMachinePath } from '../../requirements/check-paths.ts'
import { isWithin } from '../../../../core/records/build-recipe.ts'
import { isAccessible } from '../../../system/files.ts'

/** In the jail, and private to the release. */
const ownFolders = ['/app/tree', '/app/state']

/**
 * The host's file or program whose absence failed a shadow, or null. The jail shows only system
 * folders, so just a real start can tell whether the host provides it.
 */
async function findHiddenDependency(
  app: Installation,
  { answer, output, probe = null, exitCode = null, errno = null }: JailRunResult
): Promise<string | null> {
  if (answer !== 'fail') return null
  const hint = hintOf({ output, probe, exitCode })
  if (hint !== null && 'path' in hint) {
    const { path } = hint
    if (path === null || ownFolders.some((folder) => isWithin(path, folder))) return null
    return (await isBuildMachinePath(path)) ? null : path
  }
  const unstarted = errno === 'ENOENT' ? app.spec.argv[0] : undefined
  const name = hint?.kind === 'program' ? hint.name : unstarted
  const file = name === undefined ? null : await locateProgram(appProgram(app, name), null)
  return file === null || isWithin(file, app.paths.tree) ? null : file
}

/** What a process needs from the host, where its commands find their programs. */
function processRequirements(app: Installation): readonly Requirement[] {
  const commands = [app.spec, ...selectedProcesses(app.spec)].map(({ argv }) => argv)
  const probes = selectedProcesses(app.spec).flatMap(({ health }) =>
    health?.probe.tag === 'command' ? [health.probe.run] : []
  )
  return [...commands, ...probes, app.spec.verify ?? []].flatMap((argv) => programsOf(app, argv))
}

async function processSuspects(
  app: Installation,
  failure: Symptoms,
  stage: FailedStage
): Promise<readonly Requirement[]> {
  if (stage === 'app') return liveSuspects(app, failure, processRequirements(app))
  if (stage !== 'shadow') return await hookSuspects(app, failure, stage)
  const program = (name: string) => appProgram(app, name.replace(/^\/app\/tree\//, './'))
  return [...programSuspects(hintOf(failure), program), ...processRequirements(app)]
}

async function hookSuspects(
  { disk, paths: { tree } }: Installation,
  failure: Symptoms,
  hook: 'migrate' | 'check'
): Promise<readonly Requirement[]> {
  const path = `${dirname(process.execPath)}:${systemPath}`
  const program = (name: string) =>
    ({ kind: 'program', name: name.replace(/^\/app\//, './'), path, tree, by: 'daemon' }) as const
  const names = (await readOtaJson(disk, tree))[hook]?.run.slice(0, 1) ?? []
  return [...programSuspects(hintOf(failure), program), ...names.map(program)]
}

/** Runs a release's auxiliary commands in its folder, with the app's user and environment. */
async function execBesideApp(
  { home, spec, gen, paths, ports }: RunningApp,
  argv: Argv,
  { isLiteral = false, variables, ...bounds }: CommandBounds
): Promise<CommandResult> {
  const order = spawnOrder(spec, gen, paths)
  const env = probeEnvironment(order.env, spec.listen, ports, spec.literalEnv)
  const command = isLiteral
    ? argv
    : argv.map(placeholderExpander(spec, paths)).map(portExpander(order.ports, ports))
  return await home.commands.run(command, {
    ...bounds,
    cwd: order.cwd,
    env: { ...env, ...variables }
  })
}

async function runOnItsOwn(
  { home, spec, gen, paths }: Installation,
  argv: Argv,
  { isLiteral = false, ...bounds }: CommandBounds
): Promise<CommandResult> {
  const { cwd, env } = spawnOrder(spec, gen, paths)
  const command = isLiteral ? argv : argv.map(placeholderExpander(spec, paths))
  return await home.commands.run(command, { ...bounds, cwd, env, umask: spec.umask })
}

/** Throws if the operator's command is missing for the new tree, so the old version stays. */
async function checkLocalCommand({ home, spec }: Installation): Promise<void> {
  const { release, argv, overridden } = spec
  if (!overridden) return
  const appPaths = home.places(release, '0-0')
  const program = pathExpander(appPaths)(argv[0] ?? '')
  const path = environment(appPaths, spec)['PATH'] ?? ''
  const paths = program.includes('/')
    ? [resolve(appPaths.tree, program)]
    : path.split(':').map((folder) => join(folder, program))
  for (const candidate of paths) {
    if (await isAccessible(candidate, constants.X_OK)) return
  }
  throw new OtaError('CONFIG_INVALID', `[app] command: there is no program "${program}"`, {
    hint: `release ${release} may have moved it; check ${appPaths.tree}`
  })
}

async function findStartFault({ spec, paths }: Installation): Promise<string | null> {
  const [program = ''] = spec.argv
  const lookup = { cwd: paths.tree, path: spec.env['PATH'] ?? process.env['PATH'] ?? '' }
  return (await execErrno(program, lookup)) === null ? null : `its program "${program}" is missing`
}

/** Releases whose `start` command runs directly on the host. */
export const processRunner: Runner = {
  accepts: () => true,
  owns: ({ runner, argv }) => runner === undefined && argv.length > 0,
  writesToTree: true,
  createSpec: async (candidate, local) => mergeRunSpec(candidate, local),
  checkSpec: checkLocalCommand,
  requirements: processRequirements,
  suspects: processSuspects,
  async doctor(site, installed) {
    const warning = installed && (await defaultProxies(site, installed))?.warning
    return warning ? [{ id: 'proxies', state: 'warn', ...warning }] : []
  },
  program: {
    spawnOrder: async (_app, order) => order,
    exec: execBesideApp,
    run: runOnItsOwn,
    runHook,
    runShadow,
    hiddenDependency: findHiddenDependency,
    startFault: findStartFault
  }
}
