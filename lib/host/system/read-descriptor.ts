import { read } from 'node:fs'
import { promisify } from 'node:util'
import { setTimeout as sleep } from 'node:timers/promises'
import { alloc, concat, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { passphraseExample } from '../../core/base/shell.ts'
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
      if (errno !== 'EAGAIN') {
        throw new OtaError('USAGE', `descriptor ${fd} cannot be read`, {
          hint: `open it in the shell, as in ${fd}<FILE; npx and npm pass on only descriptor 0, so there use: ${passphraseExample}`,
          cause
        })
      }
      await sleep(AGAIN_MS)
    }
  }
}
