import { constants, fstatSync, read, writeSync } from 'node:fs'
import { promisify } from 'node:util'
import { setTimeout as sleep } from 'node:timers/promises'
import { alloc, concat, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { passphraseExample } from '../../core/base/shell.ts'
import { listDescriptors } from './proc.ts'
import { errnoOf } from './system-errors.ts'

const readFd = promisify(read)
const PART_BYTES = 4_096
/** Retry interval for a descriptor that is not ready. */
const AGAIN_MS = 20

/**
 * Reads an inherited descriptor to its end. Secrets arrive this way, so the caller must wipe the
 * result. Throws `USAGE` if it is not open and `OVER_LIMIT` above `max` bytes.
 */
export async function readDescriptor(fd: number, max: number): Promise<Bytes> {
  if (fd > 2 && isNodesOwn(fd)) throw unreadable(fd)
  let all = alloc(0)
  try {
    for (;;) {
      const part = await readPart(fd)
      if (part.byteLength === 0) return all
      const joined = concat([all, part])
      all.fill(0)
      part.fill(0)
      all = joined
      if (all.byteLength <= max) continue
      throw new OtaError('OVER_LIMIT', `descriptor ${fd} holds more than ${max} bytes`)
    }
  } catch (error) {
    all.fill(0)
    throw error
  }
}

async function readPart(fd: number): Promise<Bytes> {
  const part = alloc(PART_BYTES)
  for (;;) {
    try {
      const { bytesRead } = await readFd(fd, part, 0, PART_BYTES, null)
      return part.subarray(0, bytesRead)
    } catch (cause) {
      const errno = errnoOf(cause)
      if (errno === 'EOF') return alloc(0)
      if (errno !== 'EAGAIN') throw unreadable(fd, cause)
      await sleep(AGAIN_MS)
    }
  }
}

/**
 * Node takes the low numbers that the shell has left free, for event counters and for pipes of which
 * it holds both ends. Reading one of those would never end.
 */
function isNodesOwn(fd: number): boolean {
  try {
    const own = fstatSync(fd)
    if ((own.mode & constants.S_IFMT) === 0) return true
    return own.isFIFO() && listDescriptors('self').some((other) => writesTo(other, own.ino))
  } catch {
    return false
  }
}

function writesTo(fd: number, pipe: number): boolean {
  try {
    const stat = fstatSync(fd)
    return stat.isFIFO() && stat.ino === pipe && writeSync(fd, '') === 0
  } catch {
    return false
  }
}

function unreadable(fd: number, cause?: unknown): OtaError {
  return new OtaError('USAGE', `descriptor ${fd} cannot be read`, {
    hint: `open it in the shell, as in ${fd}<FILE; npx and npm pass on only descriptor 0, so there use: ${passphraseExample}`,
    cause
  })
}
