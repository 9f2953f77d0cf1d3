/** Runs the app of an image release and its other commands, each inside a container. */
import { execInContainer, runInContainer } from '../../../container/command.ts'
import { execName, type ContainerJob } from '../../../container/job.ts'
import { portExpander, expandEnv } from '../../../launcher/sockets/ports.ts'
import type { SpawnOrder } from '../../../launcher/types.ts'
import { defaultUmask } from '../../../sandbox/privileges/drop.ts'
import { noLimits } from '../../../sandbox/privileges/limits.ts'
import { readChildren, readStat } from '../../../system/proc.ts'
import { type CommandResult, hasTerminal } from '../../../system/run-bounded.ts'
import type { Argv } from '../../../../core/records/ota-json/types.ts'
import type { CommandBounds, RunningApp } from '../../runner/runner.ts'
import { addressExpander } from '../../spec/environment.ts'
import type { RunSpec } from '../../spec/runspec-format.ts'
import { listenVariables } from '../../../../core/records/ota-json/listen-variables.ts'
import type { Installation } from '../../spec/installation.ts'
import { expandPaths, settingsOf } from './container-spec.ts'
import { NetworkNamespace } from '../../../launcher/process/network.ts'
import { noop } from '../../../../core/base/noop.ts'
import { isWithin } from '../../../../core/records/build-recipe.ts'
import { containerPaths } from '../../../../core/records/image/types.ts'

export function containerOrder(app: Installation, order: SpawnOrder): SpawnOrder {
  const { env: _, ports, ...container } = settingsOf(app.spec)
  return {
    ...order,
    env: containerEnvironment(app),
    container: { ...container, argv: container.argv.map(addressExpander(app.spec)) },
    ...(ports && { containerPorts: ports })
  }
}

/** A container with the app's user, volumes and limits. */
export function containerJob({ home, spec, paths }: Installation, name: string): ContainerJob {
  const { user, workdir, volumes, stopSignal, isolation } = settingsOf(spec)
  return {
    home: home.path,
    name,
    release: spec.release,
    image: { user, workdir, volumes, stopSignal, isolation },
    state: paths.state,
    limits: spec.limits,
    umask: spec.umask ?? defaultUmask,
    descriptors: 0,
    configGroup: home.user?.gid ?? null
  }
}

/** The image's variables, then those of `ota.json` and the operator, then the node's. */
export function containerEnvironment({ spec, paths }: Installation): SpawnOrder['env'] {
  // An operator may have named a secret by its path on the host.
  const translate = (value: string): string =>
    isWithin(value, paths.config)
      ? containerPaths.config + value.slice(paths.config.length)
      : containerExpander(spec)(value)
  return {
    PYTHONUNBUFFERED: '1',
    ...settingsOf(spec).env,
    ...expandEnv(spec.env, translate, spec.literalEnv),
    OTA_PROTO: '1',
    OTA_MODE: 'live',
    OTA_RELEASE: spec.release,
    OTA_STATE_DIR: containerPaths.state,
    OTA_ERAS: containerPaths.eras,
    ...listenVariables(spec.listen),
    ...(spec.params && { OTA_PARAMS_FILE: containerPaths.params })
  }
}

/** Fills in the container's paths and the `listen` addresses. */
export function containerExpander(spec: RunSpec): (text: string) => string {
  const fillAddresses = addressExpander(spec)
  return (text) => expandPaths(fillAddresses(text))
}

export async function execInApp(
  { home, slot, container = slot, spec, ports }: RunningApp,
  argv: Argv,
  { isLiteral = false, ...bounds }: CommandBounds
): Promise<CommandResult> {
  const names = spec.proxy ? spec.listen.map(({ name }) => name) : []
  const command = isLiteral
    ? argv
    : argv.map(containerExpander(spec)).map(portExpander(names, ports))
  return await execInContainer({ home: home.path, name: container }, command, bounds)
}

/** Several can run at once, and SIGTERM means SIGTERM to them. */
function attachedJob(app: Installation): ContainerJob {
  const job = containerJob(app, execName())
  const image = { ...job.image, stopSignal: 'SIGTERM' }
  return { ...job, image, input: hasTerminal() ? 'terminal' : 'stream' }
}

/** As for a process, the app's limits do not apply. The image's entrypoint is not used. */
export async function runOnItsOwn(
  app: Installation,
  argv: Argv,
  { isLiteral = false, ...bounds }: CommandBounds
): Promise<CommandResult> {
  const attached = bounds.isAttached === true && attachedJob(app)
  const job = { ...(attached || containerJob(app, 'release-command')), limits: noLimits }
  const command = isLiteral ? argv : argv.map(containerExpander(app.spec))
  const options = { ...bounds, env: containerEnvironment(app) }
  if (job.image.isolation === undefined) return await runInContainer(job, command, options)
  const network = await NetworkNamespace.create(job.image.isolation)
  if (typeof network === 'string') {
    const end = { exit: 1, signal: null, timedOut: false, overflowed: false, hasResult: null }
    return { end, output: `cannot start the container: ${network}` }
  }
  try {
    // The app's log already names the rules that apply.
    await network.watch(noop)
    return await runInContainer(job, command, options, network.enter)
  } finally {
    network.close()
  }
}

/** The container's first process leads a group of its own, which leaves out the starter. */
export function firstProcess({ pid }: RunningApp): number | null {
  if (pid === null) return null
  return readChildren(pid).find((child) => readStat(child)?.group === child) ?? null
}
