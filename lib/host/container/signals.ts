/** Delivers a signal to a container so that it has the effect it would have on a process. */
import { constants } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { readChildren, readProc, readStat, runningSince } from '../system/proc.ts'
import { errnoOf } from '../system/system-errors.ts'

const pollMs = 20
const { SIGKILL, SIGTERM } = constants.signals
/** `SIGRTMIN` as programs built with glibc see it. */
const [firstRealTime, lastRealTime] = [34, 64]

export interface InitProcess {
  /** On the host. */
  readonly pid: number
  /** Whether it is the shell that `withInit` added, which exits when its command does. */
  readonly isShell: boolean
}

/** SIGTERM for an unknown name. */
export function signalNumber(name: string): number {
  const [, base, offset = 0] = /^SIG(RTMIN|RTMAX|(?=\d))([+-]?\d+)?$/.exec(name) ?? []
  const number =
    Number(offset) + (base === 'RTMIN' ? firstRealTime : base === 'RTMAX' ? lastRealTime : 0)
  if (number >= 1 && number <= lastRealTime) return number
  return new Map<string, number>(Object.entries(constants.signals)).get(name) ?? SIGTERM
}

export async function signalContainer(init: InitProcess, signal: number): Promise<void> {
  // The shell's first child is its command; any others are orphans.
  const [command] = init.isShell ? readChildren(init.pid) : []
  if (command !== undefined) await deliver(command, signal, signal)
  else await deliver(init.pid, signal, SIGKILL)
}

/**
 * A process that does not handle the signal would die, and the container with it. So its children
 * get the signal first and may finish, like a server that a wrapper script started.
 */
export async function deliver(pid: number, signal: number, unhandled: number): Promise<void> {
  const started = readStat(pid)?.startTime
  const isAlive = (): boolean => runningSince(pid) === started
  if (!handles(pid, signal)) {
    await Promise.all(readChildren(pid).map(async (child) => await deliver(child, signal, signal)))
  }
  if (isAlive()) send(pid, handles(pid, signal) ? signal : unhandled)
  while (isAlive()) await sleep(pollMs)
}

/** Whether the process catches the signal, blocks it to wait for it, or ignores it. */
function handles(pid: number, signal: number): boolean {
  const masks = readProc(`${pid}/status`).matchAll(/^Sig(?:Cgt|Blk|Ign):\s+([\da-f]+)$/gm)
  const isListed = [...masks].some(([, mask]) => (BigInt(`0x${mask}`) >> BigInt(signal - 1)) & 1n)
  // `sigwait` unblocks the signals that it waits for.
  return isListed || readProc(`${pid}/wchan`).includes('sigtimedwait')
}

function send(pid: number, signal: number): void {
  try {
    process.kill(pid, signal)
  } catch (error) {
    if (errnoOf(error) !== 'ESRCH') throw error
  }
}
