/** What a container is started from, and where its files are kept. */
import { createHash } from 'node:crypto'
import { statSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import type { Limits } from '../sandbox/privileges/limits.ts'
import type { HostMount, Isolation } from '../../core/records/image/isolation.ts'

/** At most one container of a home has a given name. */
export interface ContainerName {
  readonly home: string
  readonly name: string
}

/** How an image runs, after `ota.json` has overridden its configuration. */
export interface ImageOptions {
  /** `USER` or `USER:GROUP`, by name or number; empty for root. */
  readonly user: string
  readonly workdir: string
  /** Absolute paths, none inside another. */
  readonly volumes: readonly string[]
  /** What the container receives when its starter gets SIGTERM. */
  readonly stopSignal: string
  readonly isolation?: Isolation | undefined
  /**
   * The container outlives its command, if the image has a shell. It writes the exit code to the
   * starter's descriptor 3, a socket, and exits when that is closed. It inherits no other descriptor.
   * `unless-init` leaves tini or dumb-init as process 1, where a worker can end itself with `kill 1`.
   */
  readonly outlivesCommand?: 'always' | 'unless-init'
}

export type BindMount = HostMount

export interface ContainerJob extends ContainerName {
  readonly release: string
  readonly image: ImageOptions
  /** The state generation, or copy of one, that holds the volumes; null for none. */
  readonly state: string | null
  /** Runs one of the app's processes, so what it writes outside its volumes is rescued. */
  readonly isApp?: true
  /** Mounts the volumes read-only. */
  readonly isStateReadOnly?: true
  readonly limits: Limits
  readonly umask: number
  /** The number of descriptors from 3 on that the container inherits. */
  readonly descriptors: number
  /** The app user's group, which may read the operator's configuration files. */
  readonly configGroup: number | null
  /** Leaves out the operator's configuration files. */
  readonly withoutConfig?: true
  readonly mounts?: readonly BindMount[]
  /** The starter's standard input reaches the command, as a stream or through a new terminal. */
  readonly input?: 'stream' | 'terminal'
}

/** A file beside a metadata layer, if the image has no 32-bit program. */
export const only64BitMark = 'only-64-bit'

/** The attribute of an overlay's file whose data is that of a file in a lower layer. */
export const metacopy = 'trusted.overlay.metacopy'

/** Holds a folder for each release; see `useLayer`. */
export function layersFolder(home: string): string {
  return join(home, 'containers', 'layers')
}

/** Holds the writable layer of each container. */
export function writableFolder(home: string): string {
  return join(home, 'containers', 'writable')
}

/**
 * Holds each container's OCI bundle and state. They name processes, so they must neither survive a
 * reboot nor be copied with the home.
 */
export function runtimeFolder(home: string): string {
  return join('/run/upswell-containers', homeId(home))
}

/** The name of the container that this process runs for the operator. */
export function execName(): string {
  return `exec-${process.pid}`
}

/** The process that got this name from `execName`, or null. */
export function callerOf({ name }: ContainerName): number | null {
  const pid = /^exec-(\d+)$/.exec(name)?.[1]
  return pid === undefined ? null : Number(pid)
}

export function bundleFolder({ home, name }: ContainerName): string {
  return join(runtimeFolder(home), name)
}

/** Unique on the host. It names the container for the runtime, and its cgroup. */
export function containerId({ home, name }: ContainerName): string {
  return `upswell-${homeId(home)}-${name}`
}

/**
 * Workers name themselves by host name and PID, so two isolated versions that overlap need different
 * names. With volumes the name stays the same, since some programs file their data under it.
 */
export function containerHostname({ name, image }: ContainerJob): string {
  if (image.isolation === undefined) return hostname()
  return `${hostname().replace(/\..*/, '').slice(0, 47)}-${image.volumes.length > 0 ? 'app' : name}`
}

/** The same for every path to a home, and after the home is renamed. */
function homeId(home: string): string {
  const { dev, ino } = statSync(home, { bigint: true })
  return createHash('sha256').update(`${dev}:${ino}`).digest('hex').slice(0, 12)
}
