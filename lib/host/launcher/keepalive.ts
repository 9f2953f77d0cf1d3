/**
 * Turns on TCP keepalive for the connections of slirp4netns, which passes on none of a container's.
 * Without it, an app would wait for ever on a peer that is gone, or behind a NAT that forgot it.
 */
import { closeSync } from 'node:fs'
import { readlink } from 'node:fs/promises'
import { copyDescriptor, setSocketOption } from '../container/syscalls.ts'
import { listDescriptors } from '../system/proc.ts'
import { errnoOf } from '../system/system-errors.ts'

const [socketLevel, tcpLevel] = [1, 6]
/** `TCP_KEEPIDLE`, `TCP_KEEPINTVL`, `TCP_KEEPCNT` and `SO_KEEPALIVE`: 90 s of silence end it. */
const options = [
  [tcpLevel, 4, 30],
  [tcpLevel, 5, 10],
  [tcpLevel, 6, 6],
  [socketLevel, 9, 1]
] as const

/** Skips the sockets in `known`, and returns those of the process. Throws if the host forbids it. */
export async function keepAlive(
  pid: number,
  known: ReadonlySet<string>
): Promise<ReadonlySet<string>> {
  const sockets = new Set<string>()
  for (const fd of listDescriptors(pid)) {
    const target = await readlink(`/proc/${pid}/fd/${fd}`).catch(() => '')
    if (!target.startsWith('socket:')) continue
    sockets.add(target)
    try {
      if (!known.has(target)) setOptions(copyDescriptor(pid, fd))
    } catch (error) {
      // After any other error, it was closed by then or is no TCP socket.
      if (['EPERM', 'ENOSYS', null].includes(errnoOf(error))) throw error
    }
  }
  return sockets
}

function setOptions(copy: number): void {
  try {
    for (const [level, name, value] of options) setSocketOption(copy, level, name, value)
  } finally {
    closeSync(copy)
  }
}
