import { spawn, type ChildProcess } from 'node:child_process'
import { listDescriptors, readDescriptorFlags } from '../../system/proc.ts'
import { withFileSync } from '../../system/files.ts'
import type { OutputPipes } from '../../system/output-pipes.ts'

/** `O_CLOEXEC`, as `/proc/PID/fdinfo` shows it. */
const closeOnExec = 0o2_000_000

/**
 * Starts a jail's first process with no input and `pipes` pipes from descriptor 1 on. It gets none
 * of this process's environment, terminal or open files. `output` replaces the first two pipes.
 */
export function spawnIsolated(
  [name = '', ...args]: readonly string[],
  { path, pipes, output = [] }: { path: string; pipes: number; output?: OutputPipes['stdio'] }
): ChildProcess {
  const inherited = new Set(inheritableDescriptors())
  return withFileSync('/dev/null', 'r', (devNull) => {
    // `spawn` cannot close a descriptor in the child, but it can replace one.
    const stdio = Array.from({ length: Math.max(pipes, ...inherited) + 1 }, (_, fd) => {
      if (fd >= 1 && fd <= pipes) return output[fd - 1] ?? ('pipe' as const)
      return inherited.has(fd) ? devNull : ('ignore' as const)
    })
    // A new session cuts off access to the controlling terminal.
    return spawn(name, args, { detached: true, env: { PATH: path, LC_ALL: 'C' }, stdio })
  })
}

/** Node protects its own descriptors, but not those of addons or high ones from its parent. */
function inheritableDescriptors(): readonly number[] {
  return listDescriptors('self').filter(
    (fd) => ((readDescriptorFlags(fd) ?? closeOnExec) & closeOnExec) === 0
  )
}
