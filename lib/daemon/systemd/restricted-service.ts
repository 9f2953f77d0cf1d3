/** Runs a service as a user of its own, which can write only to the service's home. */
import { existsSync, statSync } from 'node:fs'
import { dirname, join, sep } from 'node:path'
import { bestEffort } from '../../host/system/system-errors.ts'
import { quoteArg, quoteMount, quotePath } from './unit-syntax.ts'

export interface Restriction {
  /** A name that starts with `upswell-`. */
  readonly user: string
  /** The only folder that the service can write to. */
  readonly home: string
  /** Files outside the home that become the user's, so that the service can read them. */
  readonly files: readonly string[]
  /** The parts of the program that lie in a hidden folder. */
  readonly mounts: readonly string[]
  /** Folders that the user cannot search. The service sees only the paths above in them. */
  readonly closed: readonly string[]
}

const fixedLines = [
  '# For ports below 1024.',
  'AmbientCapabilities=CAP_NET_BIND_SERVICE',
  'CapabilityBoundingSet=CAP_NET_BIND_SERVICE',
  'NoNewPrivileges=yes',
  'ProtectSystem=strict',
  'ProtectHome=tmpfs',
  'PrivateTmp=yes',
  'PrivateDevices=yes',
  'ProtectClock=yes',
  'ProtectControlGroups=yes',
  'ProtectHostname=yes',
  'ProtectKernelLogs=yes',
  'ProtectKernelModules=yes',
  'ProtectKernelTunables=yes',
  'ProtectProc=invisible',
  // Listing the network interfaces needs netlink.
  'RestrictAddressFamilies=AF_INET AF_INET6 AF_NETLINK AF_UNIX',
  'RestrictNamespaces=yes',
  'RestrictRealtime=yes',
  'RestrictSUIDSGID=yes',
  'LockPersonality=yes',
  'RemoveIPC=yes',
  'SystemCallArchitectures=native',
  'SystemCallFilter=@system-service',
  // Node tries newer calls, such as those for memory protection keys, and works without them.
  'SystemCallErrorNumber=EPERM'
]

const variableLine =
  /^(?:User=upswell-|ExecStartPre=-\+chown -fhR |BindPaths=|ReadOnlyPaths=-|BindReadOnlyPaths=-|TemporaryFileSystem=.*:ro$)/

/** `ProtectHome` and `PrivateTmp` replace these with empty folders. */
const emptiedFolders = ['/home', '/root', '/run/user', '/tmp', '/var/tmp']

/** The lines for the unit's `[Service]` section. */
export function restrictionLines({ user, home, files, mounts, closed }: Restriction): string[] {
  return [
    `User=${user}`,
    // At every start, because root writes to the home too: in `setup`, or to restore a backup.
    // The variable follows a drop-in that names another user.
    `ExecStartPre=-+chown -fhR \${USER}: ${[home, ...files].map(quoteArg).join(' ')}`,
    ...fixedLines,
    ...closed.map((folder) => `TemporaryFileSystem=${quoteMount(folder)}:ro`),
    `BindPaths=${quoteMount(home)}`,
    // A read-only mount would also stop chown, to which `ReadOnlyPaths` does not apply.
    ...files.flatMap((path) => [
      `BindPaths=-${quoteMount(path)}`,
      `ReadOnlyPaths=-${quotePath(path)}`
    ]),
    ...mounts.map((path) => `BindReadOnlyPaths=-${quoteMount(path)}`)
  ]
}

/** Whether `restrictionLines` can have written this line. */
export function isRestrictionLine(line: string): boolean {
  return fixedLines.includes(line) || variableLine.test(line)
}

/** Inspects the machine to find the mounts that a service needs. All paths are absolute. */
export function planRestriction(
  service: Pick<Restriction, 'user' | 'home' | 'files'>,
  program: readonly string[]
): Restriction {
  const { user, home } = service
  const files = service.files.filter((path) => !isWithin(path, home))
  const mounts = programPaths(program).filter(isHidden)
  const closed = [home, ...mounts, ...files]
    .filter((path) => !isEmptied(path))
    .flatMap((path) => [
      ...closedParents(path),
      ...(files.includes(path) ? missingParents(path) : [])
    ])
  const outermost = closed.filter((folder) => !closed.some((one) => isWithin(dirname(folder), one)))
  return { user, home, files, mounts, closed: [...new Set(outermost)] }
}

/** Whether a restricted service cannot reach this path without a mount. */
function isHidden(path: string): boolean {
  return isEmptied(path) || closedParents(path).length > 0
}

/** A part of the program that only its owner can read, or null. */
export function privateProgramPath(program: readonly string[]): string | null {
  return [...programPaths(program), ...program].find((path) => !othersMay(path, 0o4)) ?? null
}

/** Node, the libraries beside it, and the package with its dependencies. */
function programPaths([node = '', script = node]: readonly string[]): readonly string[] {
  const modules = `${sep}node_modules${sep}`
  const root = script.includes(modules)
    ? join(script.slice(0, script.indexOf(modules)), 'node_modules')
    : join(script, '..', '..', '..')
  const libraries = join(node, '..', '..', 'lib')
  const paths = [node, ...(existsSync(libraries) ? [libraries] : []), root]
  return paths.filter((path) => !paths.some((other) => isWithin(dirname(path), other)))
}

function isEmptied(path: string): boolean {
  return emptiedFolders.some((folder) => isWithin(path, folder))
}

function closedParents(path: string): readonly string[] {
  const parent = dirname(path)
  if (parent === dirname(parent)) return []
  return [...closedParents(parent), ...(othersMay(parent, 0o1) ? [] : [parent])]
}

/** The folders that are made for a new file are closed to other users. */
function missingParents(path: string): readonly string[] {
  const parent = dirname(path)
  return existsSync(parent) ? [] : [...missingParents(parent), parent]
}

/** True for a path that is missing or cannot be inspected. */
function othersMay(path: string, permission: number): boolean {
  let mode = permission
  bestEffort(() => (mode = statSync(path).mode))
  return (mode & permission) !== 0
}

function isWithin(path: string, folder: string): boolean {
  return path === folder || path.startsWith(folder + sep)
}
