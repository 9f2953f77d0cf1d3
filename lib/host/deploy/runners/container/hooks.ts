/**
 * Runs the state hooks of an image in a container without network or configuration. One state is
 * mounted where the app has it, and a second one below `/state`.
 */
import * as fs from 'node:fs/promises'
import { join } from 'node:path'
import type { Clock } from '../../../../core/base/ports.ts'
import { containerCommand } from '../../../container/command.ts'
import { containerPaths, volumesFolder } from '../../../container/job.ts'
import type { BindMount, ContainerJob } from '../../../container/job.ts'
import type { Jail } from '../../../sandbox/jail/jail.ts'
import { nullIfMissing } from '../../../system/disk.ts'
import { runBounded, type CommandResult, type RunBounds } from '../../../system/run-bounded.ts'
import { onDisk } from '../../../system/system-errors.ts'
import type { Argv } from '../../../../core/records/ota-json/types.ts'
import type { SnapshotHookJob } from '../../shadow/options.ts'
import type { Installation } from '../../spec/installation.ts'
import { hookLimits, superviseHook } from '../../state/jailed-hook.ts'
import type { HookJob, HookOutcome } from '../../state/jailed-hook.ts'
import { containerJob } from './commands.ts'
import { settingsOf } from './container-spec.ts'
import { isolated, removeIsolated } from './isolated.ts'

interface View {
  readonly volumes: Pick<ContainerJob, 'state' | 'isStateReadOnly'>
  readonly mounts: readonly BindMount[]
  readonly env: Readonly<Record<string, string>>
}

const [oldRoot, copyRoot] = ['/state/old', '/state/copy']

export async function runContainerHook(clock: Clock, _: Jail, job: HookJob): Promise<HookOutcome> {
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
export async function runContainerSnapshot(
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
