/** The OCI runtime: runc, or crun on a host such as RHEL 10 if it is linked under that name. */
import { existsSync, realpathSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { systemPath } from '../sandbox/jail/system-mounts.ts'
import { unlessGone } from '../system/files.ts'
import { readCgroup } from '../system/proc.ts'
import { cgroupFolders, isUnified } from './cgroups.ts'
import { bundleFolder, containerId, type ContainerName } from './job.ts'

const runtimes = ['runc', 'crun'] as const
export type Runtime = (typeof runtimes)[number]

/** What a container occupies. */
export interface ContainerState {
  /** Its first process, and the `startTime` of that. */
  readonly pid: number
  readonly start: string
  readonly cgroups: readonly string[]
}

interface RuncState {
  readonly init_process_pid: number
  readonly init_process_start: number
  readonly cgroup_paths?: Readonly<Record<string, string>>
}

interface CrunState {
  readonly pid: number
  readonly 'process-start-time': number
  readonly 'cgroup-path': string
}

/**
 * An operator refuses images by leaving runc out. Podman brings crun along, so its presence is no
 * consent.
 */
export function installedRuntime(
  folders: readonly string[] = systemPath.split(':')
): Runtime | null {
  const path = folders.map((folder) => join(folder, 'runc')).find((file) => existsSync(file))
  if (path === undefined) return null
  return basename(realpathSync(path)) === 'crun' ? 'crun' : 'runc'
}

/** A container stays with the runtime that created it. */
export function runtimeArgv(
  container: ContainerName,
  command: string,
  args: readonly string[]
): readonly string[] {
  const root = (name: Runtime): string => join(bundleFolder(container), name)
  const runtime = runtimes.find((name) => existsSync(root(name))) ?? installedRuntime() ?? 'runc'
  return [runtime, `--root=${root(runtime)}`, command, ...args]
}

/**
 * Keeps a container inside the node's systemd unit. runc puts a relative path beside its own cgroup,
 * but crun puts it at the top.
 */
export function cgroupsPath(id: string): string {
  const isAbsolute = installedRuntime() === 'crun' && isUnified()
  return isAbsolute ? join(dirname(readCgroup('self') ?? '/'), id) : id
}

/** Does not need the runtime, which may have been uninstalled since the container's start. */
export async function readState(container: ContainerName): Promise<ContainerState | null> {
  // Each runtime writes its file atomically, in a folder that only root can enter.
  const read = async (runtime: Runtime, name: string): Promise<string | null> =>
    await unlessGone(
      readFile(join(bundleFolder(container), runtime, containerId(container), name), 'utf8')
    )
  const runc = await read('runc', 'state.json')
  if (runc) {
    const state = JSON.parse(runc) as RuncState
    const cgroups = Object.values(state.cgroup_paths ?? {})
    return { pid: state.init_process_pid, start: String(state.init_process_start), cgroups }
  }
  const crun = await read('crun', 'status')
  if (!crun) return null
  const state = JSON.parse(crun) as CrunState
  const cgroups = cgroupFolders(state['cgroup-path'])
  return { pid: state.pid, start: String(state['process-start-time']), cgroups }
}
