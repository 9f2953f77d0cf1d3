/**
 * The runner for releases that are container images: checks what the host needs, prepares and removes the
 * images' layers, and runs hooks (a release's commands that check, copy or migrate its data) in containers.
 */

import * as fs from 'node:fs/promises'
import { join } from 'node:path'
import { orNull } from '../../../../core/base/errors.ts'
import { diskMarginBytes } from '../../../../core/base/limits.ts'
import type { Clock } from '../../../../core/base/ports.ts'
import { MIB } from '../../../../core/base/units.ts'
import { containerPaths, volumesFolder } from '../../../../core/records/image/types.ts'
import * as json from '../../../../core/records/json-format.ts'
import { isImageRelease } from '../../../../core/records/ota-json/image-section.ts'
import type { Argv } from '../../../../core/records/ota-json/types.ts'
import { enforceable, limitsWarning } from '../../../container/cgroups.ts'
import {
  containerObstacle,
  missingForContainers,
  missingProgram,
  type ContainerObstacle
} from '../../../container/check.ts'
import { containerCommand } from '../../../container/helper.ts'
import { layersFolder, type BindMount, type ContainerJob } from '../../../container/job.ts'
import { useLayer } from '../../../container/layer.ts'
import { deniedToContainer } from '../../../container/permissions.ts'
import { removeAbandoned } from '../../../container/remove.ts'
import { removeDeep, unkeptFiles } from '../../../container/rescue.ts'
import { installedRuntime } from '../../../container/runtime.ts'
import { checkRoomForVolumes } from '../../../container/volumes.ts'
import { NetworkNamespace } from '../../../launcher/process/network.ts'
import type { Jail } from '../../../sandbox/jail/jail.ts'
import { nullIfMissing } from '../../../system/disk.ts'
import { runBounded, type CommandResult, type RunBounds } from '../../../system/run-bounded.ts'
import { onDisk } from '../../../system/system-errors.ts'
import { finding, type Finding } from '../../diagnostics/finding.ts'
import type { HostFault, Requirement } from '../../requirements/requirement.ts'
import { hintOf, listenSuspects, type Symptoms } from '../../requirements/suspects.ts'
import type { Runner } from '../../runner/runner.ts'
import type { SnapshotHookJob } from '../../shadow/options.ts'
import type { Installation, Site } from '../../spec/installation.ts'
import type { RunSpec } from '../../spec/runspec-format.ts'
import {
  hookLimits,
  superviseHook,
  type HookJob,
  type HookOutcome
} from '../../state/jailed-hook.ts'
import { containerJob, containerOrder, execInApp, firstProcess, runOnItsOwn } from './commands.ts'
import { createContainerSpec, isolationFormat, runnerName, settingsOf } from './container-spec.ts'
import { isolated, removeIsolated } from './isolated.ts'
import { runContainerShadow } from './shadow.ts'

type Fault = Omit<HostFault, 'requirement'>

/** `subject` is that of `containerObstacle`. */
async function checkContainer(home: string, subject: string): Promise<Fault | null> {
  const obstacle = await containerObstacle(home, subject)
  return obstacle && { reason: 'runtime', ...obstacle }
}

/** `subject` is the container's isolation, as JSON. */
export function checkIsolation(subject: string, home: string): Fault | null {
  const denial = deniedToContainer(home, json.parse(isolationFormat, subject, 'the isolation'))
  return denial && { reason: 'denied', ...denial }
}

const packages = { slirp4netns: 'slirp4netns', ip: 'iproute2', nsenter: 'util-linux' }

/** What is missing, as far as can be told without trying. */
async function missingForNetwork(): Promise<ContainerObstacle | null> {
  return await missingProgram('containers with a network of their own', packages)
}

/** `subject` is `isolated` for such a container. */
async function checkNetwork(subject: string): Promise<Fault | null> {
  const obstacle = (await missingForNetwork()) ?? (await tryNetwork(subject === 'isolated'))
  return obstacle && { reason: 'runtime', ...obstacle }
}

async function tryNetwork(isIsolated: boolean): Promise<ContainerObstacle | null> {
  const namespace = await NetworkNamespace.create(isIsolated ? { hostPorts: [] } : undefined)
  if (typeof namespace === 'string') {
    const remedy = 'load the kernel modules veth and tun, and give the node CAP_NET_ADMIN'
    return { text: `a container's network cannot be set up: ${namespace}`, remedy }
  }
  namespace.close()
  return null
}

function describeIsolation(spec: RunSpec): string {
  return `a container, as its user ${settingsOf(spec).user || 'root'}`
}

/** A host can have cgroups that the runtime cannot set limits in. */
function limitsSubject({ limits }: RunSpec): string | null {
  return limits.memory === null && limits.pids === null ? null : 'limits'
}

/** A node that runs no image needs nothing, so it is only told what it would need. */
async function checkContainers(
  { home }: Site,
  installed: RunSpec | null
): Promise<readonly Finding[]> {
  if (installed === null) {
    const missing = (await missingForContainers()) ?? (await missingForNetwork())
    const text =
      missing === null
        ? `${installedRuntime()} and slirp4netns are installed, for container images`
        : `not in use: ${missing.text} (${missing.remedy})`
    return [finding('containers', 'ok', text)]
  }
  const { ports, isolation } = settingsOf(installed)
  const fault =
    (isolation && deniedToContainer(home.path, isolation)) ??
    (await checkContainer(home.path, limitsSubject(installed) ?? '')) ??
    (ports ? await checkNetwork(isolation ? 'isolated' : '') : null)
  const warning = limitsWarning(installed.limits)
  return [
    finding('isolation', 'ok', `the app runs in ${describeIsolation(installed)}`),
    warning === null
      ? finding('limits', 'ok', 'limits are enforced by a control group')
      : finding('limits', 'warn', warning.text, warning.remedy),
    fault === null
      ? finding('containers', 'ok', `${installedRuntime()} can run the installed image`)
      : finding('containers', 'fail', fault.text, fault.remedy)
  ]
}

/** The programs that run before the image's own code, as they name themselves in errors. */
const startError = /\b(?:cannot start the container|runc|crun|unshare|koffi)\b/

/** What a container needs from the host. Its programs and files come from the image. */
function containerRequirements({ spec }: Installation): readonly Requirement[] {
  const { ports, isolation } = settingsOf(spec)
  const limits = limitsSubject(spec)
  const subject = isolation && json.stringify(isolationFormat, isolation)
  return [
    ...(subject ? [{ check: 'container-isolation', subject }] : []),
    { check: 'container', ...(limits && { subject: limits }) },
    ...(ports ? [{ check: 'container-network', ...(isolation && { subject: 'isolated' }) }] : [])
  ].map((item) => ({ kind: 'runner', ...item }))
}

function containerSuspects(app: Installation, failure: Symptoms): readonly Requirement[] {
  const { spec, paths, home } = app
  const hint = hintOf(failure)
  // That check creates a container, which must not delay the rollback of an app that crashed.
  const isUnstarted = failure.errno !== null || startError.test(failure.output)
  const bytes = hint?.kind === 'full' ? diskMarginBytes : MIB
  return [
    ...(isUnstarted ? containerRequirements(app) : []),
    ...listenSuspects(spec, failure, hint),
    ...[paths.state, home.path].map((path) => ({ kind: 'space', path, bytes }) as const)
  ]
}

interface View {
  readonly volumes: Pick<ContainerJob, 'state' | 'isStateReadOnly'>
  readonly mounts: readonly BindMount[]
  readonly env: Readonly<Record<string, string>>
}

const [oldRoot, copyRoot] = ['/state/old', '/state/copy']

/**
 * Runs the state hooks of an image in a container without network or configuration. One state is
 * mounted where the app has it, and a second one below `/state`.
 */
async function runContainerHook(clock: Clock, _: Jail, job: HookJob): Promise<HookOutcome> {
  const view = await onDisk('read the state for', job.scratch, async () => await viewOf(job))
  const { memoryBytes: memory, processes: pids, timeMs } = hookLimits(job)
  return await superviseHook(clock, job, async ({ result, env, signal }) => {
    // The image's user is not known here, and only root can reach the folder.
    await onDisk('open up', result.path, async () => await fs.chmod(result.path, 0o777))
    const mounts = [...view.mounts, bind(result.path, result.at, true)]
    const limits = { memory, pids, nofile: null }
    const container = { ...containerJob(job.app, 'hook'), ...view.volumes, mounts, limits }
    const bounds = { env: { ...env, ...view.env }, timeMs, signal }
    const ran = await runIsolated(job.app, container, job.hook.run, bounds)
    signal.throwIfAborted()
    return ran
  })
}

/** The copy starts as empty volumes that have the owners of the live ones. */
async function runContainerSnapshot(
  app: Installation,
  { run, into, timeMs }: SnapshotHookJob
): Promise<CommandResult> {
  const job = containerJob(app, 'snapshot')
  const mounts: BindMount[] = []
  await onDisk('make volumes in', into, async () => {
    await fs.mkdir(join(into, volumesFolder), 0o700)
    for (const path of [...job.image.volumes, containerPaths.state]) {
      const { uid, gid, mode } = await fs.lstat(join(app.paths.state, volumesFolder, path))
      const folder = join(into, volumesFolder, path)
      await fs.mkdir(folder, { recursive: true })
      await fs.chown(folder, uid, gid)
      await fs.chmod(folder, mode)
      mounts.push(bind(folder, copyRoot + path, true))
    }
  })
  const { state } = containerPaths
  const env = { OTA_STATE_DIR: state, OTA_STATE_COPY: copyRoot + state }
  return await runIsolated(app, { ...job, isStateReadOnly: true, mounts }, run, { env, timeMs })
}

/** A check reads one state. A migration writes the new state, and reads the old one. */
async function viewOf({ reads, writes }: HookJob): Promise<View> {
  const [old, made] = [reads['OTA_STATE_OLD'], writes['OTA_STATE_NEW']]
  if (old === undefined || made === undefined) {
    const env = { OTA_STATE_DIR: containerPaths.state }
    return {
      volumes: { state: reads['OTA_STATE_DIR'] ?? null, isStateReadOnly: true },
      mounts: [],
      env
    }
  }
  const volumes = join(old, volumesFolder)
  const isFolder = (await nullIfMissing(fs.lstat(volumes)))?.isDirectory() === true
  const env = { OTA_STATE_NEW: containerPaths.state, OTA_STATE_OLD: oldRoot }
  // The state of a process has no volumes.
  if (!isFolder) return { volumes: { state: made }, mounts: [bind(old, oldRoot, false)], env }
  // Only root can enter the folder itself. Nothing can turn an entry into a link meanwhile.
  const mounts = (await fs.readdir(volumes, { withFileTypes: true }))
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => bind(join(volumes, name), join(oldRoot, name), false))
  return {
    volumes: { state: made },
    mounts,
    env: { ...env, OTA_STATE_OLD: oldRoot + containerPaths.state }
  }
}

/** The image's entrypoint is not used. Its variables are, since its programs depend on them. */
async function runIsolated(
  { spec }: Installation,
  job: ContainerJob,
  argv: Argv,
  bounds: Pick<RunBounds, 'env' | 'timeMs' | 'signal'>
): Promise<CommandResult> {
  const env = { ...settingsOf(spec).env, ...bounds.env }
  // A hook gets no device or host folder, and only the basic capabilities.
  const image = { ...job.image, isolation: undefined }
  const command = containerCommand({ ...job, image, withoutConfig: true }, argv, env)
  try {
    return await runBounded(isolated(command.argv), { ...bounds, cwd: '/', env: command.env })
  } finally {
    await removeIsolated(job)
  }
}

function bind(source: string, destination: string, isWritable: boolean): BindMount {
  return { source, destination, isWritable }
}

/** Checks for space first: files outside volumes are lost once the old container stops. */
async function checkVolumeRoom({ home, spec }: Installation): Promise<void> {
  const state = join(home.gens.folder, 'live')
  const check = async () => await checkRoomForVolumes(home.path, state, settingsOf(spec).volumes)
  await onDisk('measure', state, check)
}

/** Done ahead, so that it is no part of a handover's pause. */
async function buildLayer({ home, spec }: Installation): Promise<void> {
  // The check of the release's requirements reports what the host lacks, with the remedy.
  if ((await missingForContainers()) !== null) return
  const build = async (): Promise<void> => (await useLayer(home.path, spec.release)).close()
  await orNull(
    () => onDisk('prepare the image in', layersFolder(home.path), build),
    'HOST_UNSUPPORTED'
  )
}

/** Also removes the container of a release command that has outlived its daemon. */
async function collectLayers({ disk, home }: Site, keep: readonly string[]): Promise<void> {
  const folder = layersFolder(home.path)
  if ((await disk.stat(folder)) === null) return
  await onDisk('clean', folder, async () => await removeAbandoned(home.path))
  for (const release of await disk.list(folder)) {
    if (!keep.includes(release)) await removeDeep(join(folder, release))
  }
}

/** Container images, which run under runc or crun. */
export const containerRunner: Runner = {
  accepts: isImageRelease,
  owns: ({ runner }) => runner === runnerName,
  writesToTree: false,
  unkeptFiles: async ({ home }, max) =>
    await onDisk('read', home.path, () => unkeptFiles(home.path, max)),
  stateFolder: volumesFolder,
  createSpec: createContainerSpec,
  localSettings(spec) {
    const { argv, isolation } = settingsOf(spec)
    return [spec.overridden && argv, isolation?.hostPorts]
  },
  async install(app) {
    await checkVolumeRoom(app)
    await buildLayer(app)
  },
  collect: collectLayers,
  requirements: containerRequirements,
  checks: {
    container: async (subject, home) => await checkContainer(home.path, subject),
    'container-isolation': async (subject, home) => checkIsolation(subject, home.path),
    'container-network': checkNetwork
  },
  suspects: async (app, failure) => containerSuspects(app, failure),
  doctor: checkContainers,
  program: {
    spawnOrder: async (app, order) => containerOrder(app, order),
    exec: execInApp,
    run: runOnItsOwn,
    runHook: runContainerHook,
    runSnapshotHook: runContainerSnapshot,
    runShadow: runContainerShadow,
    needsCopy: true,
    measuredPid: firstProcess,
    describeIsolation,
    enforceable,
    restartsForParams: true,
    startFault: async () => (await missingForContainers())?.text ?? null
  }
}
