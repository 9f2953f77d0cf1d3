/** `node:child_process` on Bare. */
import { spawn as spawnOrThrow, type SpawnOptions } from 'node:child_process'
import { EventEmitter } from 'node:events'

/**
 * If the program cannot start, Bare throws where Node emits `error`, and then never exits by itself.
 * So a shell starts the program where there is one, and exits with 127 if it is missing.
 */
export function spawn(program: string, args: readonly string[], options: SpawnOptions): object {
  try {
    if (process.platform === 'win32') return spawnOrThrow(program, args, options)
    const shell = process.platform === 'android' ? '/system/bin/sh' : '/bin/sh'
    return spawnOrThrow(shell, ['-c', 'exec "$0" "$@"', program, ...args], options)
  } catch (error) {
    // oxlint-disable-next-line unicorn/prefer-event-target -- imitates a child process
    const child = new EventEmitter()
    queueMicrotask(() => child.emit('error', error))
    return child
  }
}

/** Bare has none. Its callers start optional system tools, and go on without them. */
export function execFile(...args: readonly unknown[]): void {
  const callback = args.at(-1) as (error: Error) => void
  callback(Object.assign(new Error('execFile is not available'), { code: 'ENOSYS' }))
}
