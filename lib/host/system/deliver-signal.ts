/**
 * Sends a signal to the program that a command runs: past the wrappers above it, and not to the
 * children that do its work. Needs `/proc`.
 */
import { constants } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { errorCode } from '../../core/base/errors.ts'
import { readChildren, readProc, runningSince } from './proc.ts'
import { signalEach } from './process-tag.ts'
import {
  actsOn,
  catches,
  handles,
  readsFromPipe,
  scriptHasKill,
  signalRole
} from './signal-role.ts'

const pollMs = 20
/** For a wrapper to exit by itself with its program's code, or a filter to write its last output. */
const settleMs = 1_000
const { SIGCONT, SIGINT, SIGKILL, SIGTERM } = constants.signals

export interface DeliveryOptions {
  /** It is process 1 of a container, for which Linux discards an unhandled signal. */
  readonly isInit?: boolean
  /**
   * It runs under a script runner, or has lost its parent. A script there may have a trap and still
   * expect that its program is signalled too, as a member of the process group.
   */
  readonly passesTraps?: boolean
  /** Ends the wait. */
  readonly until?: AbortSignal
}

/**
 * Resolves once the process has exited. A wrapper is ended after its children, because a container
 * would end with it.
 */
export async function deliver(
  pid: number,
  signal: number,
  { isInit = false, ...options }: DeliveryOptions = {}
): Promise<void> {
  const started = runningSince(pid)
  if (started === null) return
  const isAlive = (): boolean => options.until?.aborted !== true && runningSince(pid) === started
  const send = (number: number): void => {
    if (!isAlive()) return
    signalEach([pid], isInit && !handles(pid, number) ? SIGKILL : number)
    if (isSuspended(pid)) signalEach([pid], SIGCONT)
  }
  const role = signalRole(pid, signal)
  const children = readChildren(pid)
  if (role === 'handler') {
    const hasKill = scriptHasKill(pid)
    const isPassed = options.passesTraps === true && hasKill === false
    // A trap often passes the signal on and exits. Many workers drop their job at a second signal.
    const signalled = watch(hasKill === true ? children.filter((one) => actsOn(one, signal)) : [])
    send(signal)
    const programs = isPassed ? children.filter((child) => catches(child, signal)) : []
    await deliverToEach(programs, signal, options)
    while (options.until?.aborted !== true && signalled().length > 0) await sleep(pollMs)
  } else if (children.length === 0) {
    send(role === 'unhandled' || signal === SIGINT ? signal : SIGTERM)
  } else {
    const passesTraps = options.passesTraps === true || role === 'runner'
    await deliverToEach(children, signal, { ...options, passesTraps })
    if (role !== 'unhandled') await settle(() => isAlive() && !readChildren(pid).some(isRunning))
    send(role === 'unhandled' ? signal : SIGTERM)
  }
  while (isAlive()) await sleep(pollMs)
}

/** A filter such as `tee` comes last, because its end would break the pipe of the program before it. */
export async function deliverToEach(
  pids: readonly number[],
  signal: number,
  options: DeliveryOptions
): Promise<void> {
  const isFilter = (pid: number): boolean =>
    readsFromPipe(pid) && signalRole(pid, signal) !== 'handler'
  const filters = pids.filter(isFilter)
  const programs = pids.filter((pid) => !filters.includes(pid))
  const remaining = watch(filters)
  await Promise.all(programs.map(async (pid) => await deliver(pid, signal, options)))
  if (programs.length > 0) await settle(() => remaining().length > 0)
  await Promise.all(remaining().map(async (pid) => await deliver(pid, signal, options)))
}

/** Returns a function that lists those of the processes that are still running. */
function watch(pids: readonly number[]): () => readonly number[] {
  const starts = pids.map(runningSince)
  return () => pids.filter((pid, index) => starts[index] && runningSince(pid) === starts[index])
}

async function settle(isPending: () => boolean): Promise<void> {
  const endMs = performance.now() + settleMs
  while (isPending() && performance.now() < endMs) await sleep(pollMs)
}

function isRunning(pid: number): boolean {
  return runningSince(pid) !== null
}

/** A suspended process cannot handle a signal. */
function isSuspended(pid: number): boolean {
  return /^State:\s+T/m.test(readProc(`${pid}/status`))
}

/** Signals a process group. Returns false if it is gone or now belongs to another user. */
export function signalGroup(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    process.kill(-pid, signal)
    return true
  } catch (error) {
    const code = errorCode(error)
    if (code === 'ESRCH' || code === 'EPERM') return false
    throw error
  }
}
