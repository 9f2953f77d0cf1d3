/** Types that describe a program in a jail (a sandbox without a network): mounts, limits and result. */
import type { Bytes } from '../../../core/base/bytes.ts'

/** The UID and GID of `nobody`, which jailed programs run as. */
export const jailUser = '65534'

/** A host path mounted in a jail. */
export interface Mount {
  /** Absolute path on the host. */
  readonly path: string
  /** Absolute path in the jail. */
  readonly at: string
}

/** A writable overlay on an unchanging folder; writes go to `upper`. */
export interface Overlay {
  readonly lower: string
  readonly upper: string
  /** An empty folder on the file system of `upper`. */
  readonly work: string
  /** Absolute path in the jail. */
  readonly at: string
}

/** Bounds of a jail; bytes and counts. */
export interface JailLimits {
  readonly timeMs: number
  /** Private memory of each process. */
  readonly memoryBytes: number
  /** Size of the private in-memory `/tmp`. */
  readonly tmpBytes: number
  /** Maximum size of a written file. */
  readonly fileBytes: number
  /** Limit on stdout plus stderr; exceeding it kills the program. */
  readonly outputBytes: number
  readonly processes: number
}

/** One program in a jail. */
export interface JailJob {
  /** The program may open `/dev/stdout`. A build may not, because it would fail on older builders. */
  readonly opensOutput?: boolean
  /**
   * The command, run without a shell. The program is on the fixed PATH or an absolute jail path.
   */
  readonly argv: readonly string[]
  /** A path in the jail. */
  readonly cwd: string
  /** Must not lie inside a writable mount. */
  readonly readOnly: readonly Mount[]
  /** Under root these are recursively chowned to the jail user, so they must not be shared. */
  readonly writable: readonly Mount[]
  /** The complete environment apart from PATH; nothing is inherited. */
  readonly env: ReadonlyMap<string, string>
  readonly limits: JailLimits
  readonly signal?: AbortSignal | undefined
}

/** The result of a jailed program, after all its processes have exited. */
export interface JailExit {
  /** Null when a signal ended it. */
  readonly exit: number | null
  readonly signal: string | null
  readonly timedOut: boolean
  /** It exceeded the output limit. */
  readonly overflowed: boolean
  /** Interleaved stdout and stderr, at most `outputBytes`. */
  readonly output: Bytes
  /** Stdout alone. */
  readonly stdout: Bytes
}

/** A long-running jailed program with a message channel. */
export interface SessionJob extends Pick<
  JailJob,
  'argv' | 'cwd' | 'readOnly' | 'writable' | 'env' | 'signal'
> {
  readonly tmpBytes: number
  /** Symbolic links of the jail: `path` is where they lead. */
  readonly links: readonly Mount[]
  readonly overlays: readonly Overlay[]
  /** `everything` routes all addresses to loopback, where packets can be observed. */
  readonly network: 'loopback' | 'everything'
  /** The user to run as under root; never root itself. Defaults to `nobody`. */
  readonly user?: { readonly uid: number; readonly gid: number }
}
