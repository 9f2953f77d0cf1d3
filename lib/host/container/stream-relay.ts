/**
 * Connects a container to the starter's standard streams through pipes of its own. A runtime gives
 * the streams of a container to its user, and these may be the operator's files or terminal.
 */
import { spawn, type ChildProcess, type StdioOptions } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, constants, fchmodSync, fstatSync, openSync } from 'node:fs'
import { readlinkSync, readSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { isatty } from 'node:tty'
import { KIB } from '../../core/base/units.ts'
import { unlessUnreadable } from '../system/files.ts'
import { bestEffort } from '../system/system-errors.ts'
import { helperEnv } from './helper.ts'
import { bindMount, makeReadOnly, openPipe, peekInto, unreadBytes } from './syscalls.ts'

const pollMs = 20
/** Fits into any pipe. */
const peekBytes = 4 * KIB

export interface StreamRelay {
  /** For the runtime. The caller closes them once it has started that. */
  readonly stdio: readonly number[]
  /** Resolves after the container has ended, with whether all of its output was delivered. */
  readonly delivered: Promise<boolean>
}

/** `folder` is private, and takes a mount point. */
export function relayStreams(folder: string): StreamRelay {
  const input = (isatty(0) ? reopenTerminal(join(folder, 'terminal')) : null) ?? pipedInput()
  // One pipe keeps the order of both outputs.
  const outputs = (isSameFile(1, 2) ? [1] : [1, 2]).map((target) => {
    const { read, write } = sharedPipe()
    const exit = once(copy([read, target, 2]), 'exit')
    closeSync(read)
    return { write, exit }
  })
  const [stdout = 1, stderr = stdout] = outputs.map(({ write }) => write)
  const exits = Promise.all(outputs.map(({ exit }) => exit))
  return {
    stdio: [input, stdout, stderr],
    // A reader that has had enough ends the copy with a signal, which is no failure.
    delivered: exits.then((ends) => ends.every(([code]) => code === 0 || code === null))
  }
}

/**
 * A copy of a terminal's input would take the keys that are meant for the shell or a pager. Opened
 * through a read-only mount, its owner and mode cannot be changed. Null if it has no path here.
 */
function reopenTerminal(mountPoint: string): number | null {
  return unlessUnreadable(() => {
    const path = readlinkSync('/proc/self/fd/0')
    const [named, open] = [statSync(path), fstatSync(0)]
    if (named.dev !== open.dev || named.ino !== open.ino) return null
    writeFileSync(mountPoint, '')
    bindMount(path, mountPoint)
    makeReadOnly(mountPoint)
    return openSync(mountPoint, constants.O_RDONLY | constants.O_NOCTTY)
  })
}

function pipedInput(): number {
  const { read, write } = sharedPipe()
  void relayInput(write)
  return read
}

/**
 * Takes nothing from the input until the container reads. A command that ignores it thus leaves it to
 * the script or loop that it is part of.
 */
async function relayInput(pipe: number): Promise<void> {
  let offered = peekInto(0, pipe, peekBytes)
  for (; offered === null; offered = peekInto(0, pipe, peekBytes)) await sleep(pollMs)
  if (offered > 0) {
    while (unreadBytes(pipe) === offered) await sleep(pollMs)
    const taken = Buffer.alloc(offered)
    bestEffort(() => readSync(0, taken))
  }
  copy([0, pipe, 'ignore'])
  closeSync(pipe)
}

/** Any user that the command becomes may reopen it, as `/dev/stdin` or `/dev/stdout`. */
function sharedPipe(): ReturnType<typeof openPipe> {
  const pipe = openPipe()
  fchmodSync(pipe.read, 0o666)
  return pipe
}

/** It gets none of the signals that are meant for the command, and ends with this process. */
function copy(stdio: StdioOptions): ChildProcess {
  return spawn('setpriv', ['--pdeathsig', 'KILL', 'cat'], { env: helperEnv, detached: true, stdio })
}

function isSameFile(first: number, second: number): boolean {
  const [a, b] = [fstatSync(first, { bigint: true }), fstatSync(second, { bigint: true })]
  return a.dev === b.dev && a.ino === b.ino
}
