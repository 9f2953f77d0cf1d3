import { argumentsProblem, textProblem } from '../../../core/base/command-limits.ts'
import { isLoaderEnv } from '../../../core/records/ota-json/commands.ts'

/**
 * The requests that a launcher accepts. It comes from the launcher's own configuration, so a
 * compromised daemon cannot run programs as root or outside the version folders.
 */
export interface LauncherPolicy {
  /** The home with every link resolved; programs start in a folder below its `versions/`. */
  readonly root: string
  /** The app user; null allows only the launcher's own. */
  readonly user: { readonly uid: number; readonly gid: number } | null
  /** Allowed `host:port` values; null allows any. */
  readonly addresses: readonly string[] | null
}

/** A spawn request, with symlinks in `cwd` resolved. */
export interface SpawnRequest {
  readonly cwd: string
  readonly argv: readonly string[]
  readonly env: Readonly<Record<string, string>>
  readonly uid: number | null
  readonly gid: number | null
}

/** A request to run an image. Its command and variables take effect only inside the container. */
export interface ContainerRequest extends Pick<SpawnRequest, 'cwd' | 'argv' | 'env'> {
  readonly release: string
  readonly gen: string
  readonly volumes: readonly string[]
}

/** Fits those of the operator, the release and an image. */
const variablesMax = 4_096

/** Returns the reason a spawn is forbidden, or null. The caller resolves `cwd` first. */
export function spawnViolation(policy: LauncherPolicy, request: SpawnRequest): string | null {
  const versions = `${policy.root}/versions/`
  const { cwd, argv, env } = request
  if (!cwd.startsWith(versions) || cwd === versions || hasDotSegments(cwd)) {
    return `"${cwd}" is not a version folder of this home`
  }
  const loader = Object.keys(env).find(isLoaderEnv)
  if (loader !== undefined) return `the variable ${loader} would load code into the program`
  return userViolation(policy, request) ?? commandViolation(argv, env)
}

/**
 * Returns the reason a container is forbidden, or null. A container may use any user, so no name in
 * the request may lead out of the release's own folder or the state folder.
 */
export function containerViolation(
  { root }: Pick<LauncherPolicy, 'root'>,
  { cwd, release, gen, volumes, argv, env }: ContainerRequest
): string | null {
  if (!/^\w[\w.-]*$/.test(release) || cwd !== `${root}/versions/${release}`) {
    return `"${cwd}" is not the folder of release ${release} in this home`
  }
  if (!/^\d+-\d+$/.test(gen)) return `"${gen}" is not a state generation`
  const volume = volumes.find((path) => !/^(?:\/[^/\0]+)+$/.test(path) || hasDotSegments(path))
  if (volume !== undefined) return `the volume "${volume}" is not a clean absolute path`
  return commandViolation(argv, env)
}

/** Returns the reason listening on `address` is forbidden, or null. */
export function listenViolation({ addresses }: LauncherPolicy, address: string): string | null {
  if (addresses === null || addresses.includes(address)) return null
  return `"${address}" is not an address that this launcher may listen on`
}

function userViolation({ user }: LauncherPolicy, { uid, gid }: SpawnRequest): string | null {
  if (user === null) {
    return uid === null && gid === null
      ? null
      : 'this launcher cannot start programs as another user'
  }
  // The group must match too: left unchanged, it would be root's.
  if (uid === user.uid && gid === user.gid) return null
  const who = uid === null ? 'the user of the launcher' : `user ${uid} and group ${gid}`
  return `${who} is not ${user.uid}:${user.gid}, the configured app user`
}

/** Returns the reason that no program can be started like this, or null. */
export function commandViolation(
  argv: readonly string[],
  env: Readonly<Record<string, string>>
): string | null {
  const variables = Object.entries(env)
  if (variables.length > variablesMax)
    return `${variables.length} variables, at most ${variablesMax}`
  for (const [name, value] of variables) {
    const problem = textProblem(value, name)
    if (problem !== null) return `the variable ${name.slice(0, 64)} ${problem}`
  }
  return argumentsProblem(argv)
}

function hasDotSegments(path: string): boolean {
  return path.split('/').some((part) => part === '..' || part === '.')
}
