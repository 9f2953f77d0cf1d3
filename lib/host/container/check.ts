/** Finds out whether this host can run containers. */
import { EXIT } from '../../core/base/error-codes.ts'
import { MINUTE } from '../../core/base/units.ts'
import { findProgram, systemPath } from '../sandbox/jail/system-mounts.ts'
import { installRemedy } from '../system/install-command.ts'
import { runBounded } from '../system/run-bounded.ts'
import { helperArgv, helperEnv } from './helper.ts'

export interface ContainerObstacle {
  readonly text: string
  readonly remedy: string
}

const packages = { runc: 'runc', unshare: 'util-linux', setpriv: 'util-linux' }

/** What is missing, as far as can be told without trying. */
export async function missingForContainers(): Promise<ContainerObstacle | null> {
  if (process.platform !== 'linux') {
    return { text: 'container images need Linux', remedy: 'run the node on Linux' }
  }
  if (process.getuid?.() !== 0) {
    const remedy = 'run the node as root, for example with: sudo ota-node setup'
    return { text: 'container images need a node that runs as root', remedy }
  }
  return await missingProgram('container images', packages)
}

/** `programs` maps each program to its Debian package. */
export async function missingProgram(
  feature: string,
  programs: Readonly<Record<string, string>>
): Promise<ContainerObstacle | null> {
  for (const [program, name] of Object.entries(programs)) {
    if ((await findProgram(program, systemPath)) !== null) continue
    const text = `${feature} need the program "${program}", which is not installed`
    return { text, remedy: installRemedy(name) }
  }
  return null
}

/**
 * Creates a container in the home and removes it again. Null if that works. If `subject` is `limits`,
 * it has a memory and a process limit.
 */
export async function containerObstacle(
  home: string,
  subject = ''
): Promise<ContainerObstacle | null> {
  const missing = await missingForContainers()
  if (missing !== null) return missing
  const bounds = { cwd: '/', env: helperEnv, timeMs: MINUTE }
  const { end, output } = await runBounded(
    helperArgv('check-main', [home, 'check', subject]),
    bounds
  )
  if (end.exit === 0) return null
  if (output.includes('koffi')) {
    const remedy = 'reinstall Upswell with its optional dependencies'
    return { text: 'container images need the package koffi, which cannot be loaded', remedy }
  }
  const reason = output.trim().split('\n').join('; ') || 'the test did not finish'
  return { text: `containers cannot run here: ${reason}`, remedy: remedyFor(end.exit) }
}

function remedyFor(exit: number | null): string {
  if (exit === EXIT.NO_SPACE) return 'free disk space in the home and in /run'
  return exit === EXIT.HOST_UNSUPPORTED
    ? 'use Linux 4.19 or later with overlayfs, and keep the home on ext4, XFS or Btrfs'
    : 'run the node outside a container, or give it CAP_SYS_ADMIN and writable cgroups'
}
