/** Reads a file that a user named, which may be huge, endless or a pipe. */
import { constants } from 'node:fs'
import type { FileHandle } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { alloc, copy, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { KIB, MIB, SECOND } from '../../core/base/units.ts'
import { fs } from './release-files.ts'
import { errnoOf } from './system-errors.ts'

const retryMs = 20
/** Time for a writer to open a named pipe. */
const writerWaitMs = 5 * SECOND
/** An inherited pipe is already open at both ends, so no writer will join later. */
const inheritedPath = /^\/(?:dev\/(?:fd\/|stdin$)|proc\/)/

/** Throws `OVER_LIMIT` above `bytesMax`, `USAGE` for an unused pipe, or a system error. */
export async function readBounded(path: string, bytesMax: number): Promise<Bytes> {
  const file = await fs.open(path, constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOCTTY)
  const buffer = alloc(bytesMax + 1)
  let size = 0
  try {
    const isNamedPipe = (await file.stat()).isFIFO() && !inheritedPath.test(path)
    const endMs = performance.now() + writerWaitMs
    while (size <= bytesMax) {
      const count = await readWhenReady(file, buffer.subarray(size))
      size += count
      if (count > 0) continue
      if (size > 0 || !isNamedPipe) return copy(buffer.subarray(0, size))
      if (performance.now() > endMs)
        throw new OtaError('USAGE', `${path} is a pipe that nothing writes to`)
      await sleep(retryMs)
    }
    const limit = bytesMax >= MIB ? `${bytesMax / MIB} MiB` : `${bytesMax / KIB} KiB`
    throw new OtaError('OVER_LIMIT', `${path} is larger than ${bytesMax} bytes (${limit})`, {
      hint: 'check that it is the right file',
      facts: { path, bytesMax }
    })
  } finally {
    // The file may be a secret.
    buffer.fill(0, 0, size)
    await file.close()
  }
}

async function readWhenReady(file: FileHandle, into: Bytes): Promise<number> {
  for (;;) {
    try {
      return (await file.read(into, 0, into.byteLength, null)).bytesRead
    } catch (error) {
      if (errnoOf(error) !== 'EAGAIN') throw error
      await sleep(retryMs)
    }
  }
}
