/** What an isolated container gets from its host, and which parts of that the operator must allow. */

export interface HostMount {
  readonly source: string
  readonly destination: string
  readonly isWritable: boolean
}

export interface Isolation {
  /** The TCP ports of the host's loopback interface that it may connect to. */
  readonly hostPorts: readonly number[]
  /** Besides Docker's defaults, without `CAP_`. */
  readonly capabilities: readonly string[]
  readonly devices: readonly string[]
  readonly mounts: readonly HostMount[]
  readonly shmBytes: number
}

/** What an entrypoint needs to hand files to another user, become that user and signal it. */
export const basicCapabilities =
  'CHOWN DAC_OVERRIDE FOWNER KILL NET_BIND_SERVICE SETGID SETPCAP SETUID'.split(' ')
export const dockerCapabilities = [
  ...basicCapabilities,
  ...'AUDIT_WRITE FSETID MKNOD NET_RAW SETFCAP SYS_CHROOT'.split(' ')
]
export const otherCapabilities = `AUDIT_CONTROL AUDIT_READ BLOCK_SUSPEND BPF CHECKPOINT_RESTORE
  DAC_READ_SEARCH IPC_LOCK IPC_OWNER LEASE LINUX_IMMUTABLE MAC_ADMIN MAC_OVERRIDE NET_ADMIN
  NET_BROADCAST PERFMON SYS_ADMIN SYS_BOOT SYS_MODULE SYS_NICE SYS_PACCT SYS_PTRACE SYS_RAWIO
  SYS_RESOURCE SYS_TIME SYS_TTY_CONFIG SYSLOG WAKE_ALARM`.split(/\s+/)

/** The entries that `[app] allowContainer` lacks. A folder that may be written may also be read. */
export function missingPermissions(
  { capabilities, devices, mounts }: Isolation,
  allowed: readonly string[]
): readonly string[] {
  const folders = mounts
    .filter(({ source }) => !allowed.includes(source))
    .map(({ source, isWritable }) => (isWritable ? source : `${source}:ro`))
  return [...new Set([...capabilities, ...devices, ...folders])].filter(
    (item) => !allowed.includes(item)
  )
}
