/**
 * Pipes for a child's stdout and stderr. Those of `spawn` are sockets, which Linux cannot open as
 * `/dev/stdout`, and Node has no pipe(2). So these are named pipes whose names are removed.
 */
import { execFile, type ChildProcess } from 'node:child_process'
import { closeSync, constants, openSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { promisify } from 'node:util'
import { noop } from '../../core/base/noop.ts'

/** Time allowed for remaining output after an exit. */
const flushMs = 1_000

export interface OutputPipes {
  /** For descriptors 1 and 2 in `spawn`. */
  readonly stdio: readonly (number | 'pipe')[]
  /** Returns the child's stdout and stderr. */
  attach(child: ChildProcess): readonly Readable[]
  /** Closes whatever has not been attached. */
  close(): void
}

/** What `spawn` provides. */
export const socketPipes: OutputPipes = {
  stdio: ['pipe', 'pipe'],
  attach: ({ stdout, stderr }) =>
    [stdout, stderr].filter((stream) => stream !== null && stream !== undefined),
  close: noop
}

/** Falls back to sockets, so that a full disk or a missing `mkfifo` keeps nothing from starting. */
export async function openOutputPipes(): Promise<OutputPipes> {
  if (process.platform !== 'linux') return socketPipes
  for (const parent of ['/dev/shm', tmpdir()]) {
    try {
      return await openIn(parent)
    } catch (error) {
      // A failed system call or `mkfifo`.
      if (!(error instanceof Error && 'code' in error)) throw error
    }
  }
  return socketPipes
}

/** Passes the pipes to `spawn` and returns their reading ends. Closes them if it throws. */
export function spawnWithOutput(
  pipes: OutputPipes,
  spawn: (stdio: OutputPipes['stdio']) => ChildProcess
): { readonly child: ChildProcess; readonly streams: readonly Readable[] } {
  try {
    const child = spawn(pipes.stdio)
    return { child, streams: pipes.attach(child) }
  } finally {
    pipes.close()
  }
}

/** Resolves once every writer has closed the streams. */
export async function allClosed(streams: readonly Readable[]): Promise<void> {
  await Promise.all(
    streams
      .filter(({ closed }) => !closed)
      .map(async (stream) => await new Promise((resolve) => void stream.once('close', resolve)))
  )
}

/**
 * Resolves once the output of a process that has exited is read: `exit` can come before the last
 * `data`. Waits only briefly for other processes that hold the pipes.
 */
export async function outputFlushed(streams: readonly Readable[]): Promise<void> {
  await new Promise((resolve) => {
    // After a stall, timers run before the pipes are read.
    setTimeout(() => setImmediate(resolve), flushMs).unref()
    void allClosed(streams).then(resolve)
  })
}

async function openIn(parent: string): Promise<OutputPipes> {
  const folder = await mkdtemp(join(parent, 'upswell-'))
  const paths = [join(folder, 'stdout'), join(folder, 'stderr')]
  const readers: number[] = []
  const writers: number[] = []
  const close = (): void =>
    [...readers.splice(0), ...writers.splice(0)].forEach((fd) => closeSync(fd))
  try {
    // Any user that the child becomes may reopen them. Others cannot reach them: the folder is
    // private, and so is `/proc/PID/fd`.
    await promisify(execFile)('mkfifo', ['-m', '666', ...paths], { env: { PATH: '/usr/bin:/bin' } })
    for (const path of paths) {
      readers.push(openSync(path, constants.O_RDONLY | constants.O_NONBLOCK))
      writers.push(openSync(path, constants.O_WRONLY))
    }
  } catch (error) {
    close()
    throw error
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
  const attach = (): readonly Readable[] =>
    readers.splice(0).map((fd) => new Socket({ fd, writable: false }))
  return { stdio: [...writers], attach, close }
}
