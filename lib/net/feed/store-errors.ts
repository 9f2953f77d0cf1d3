/** Translates errors from hypercore, corestore and their storage into `OtaError`s. */
import type { Code } from '../../core/base/error-codes.ts'
import { errorCode, isOtaError, OtaError } from '../../core/base/errors.ts'

const writeFailedMessage = 'the core store could not write'

/** Storage errors that have no code: message fragment, our code, our message. */
const knownMessages: readonly (readonly [string, Code, string])[] = [
  ['could not be locked', 'LOCKED', 'another process has the core store open'],
  ['moved unsafely', 'STORE_MOVED', 'it was copied or moved, and a copy would fork its feeds'],
  ['Batch was not applied', 'NO_SPACE', writeFailedMessage],
  ['ENOSPC', 'NO_SPACE', writeFailedMessage],
  ['No space left', 'NO_SPACE', writeFailedMessage]
]

const hints: Readonly<Partial<Record<Code, string>>> = {
  LOCKED: 'only one daemon can use a home: stop the other one, or use another --home',
  NO_SPACE: 'free some disk space; a node resumes automatically, a command must be run again',
  // The high-water marks must stay: they block appends until peers have restored the feed.
  STORE_MOVED:
    'use the original location; if it is lost, remove store/cores of this home, and nothing else'
}

/** A failure of the store itself that has no more specific code. */
export class StoreFault extends OtaError {
  constructor(message: string, cause?: unknown) {
    super('INTERNAL', message, { cause })
  }
}

class StoreFull extends OtaError {}

/** An `OtaError` is returned unchanged. `operation` prefixes the message. */
export function translateStoreError(error: unknown, operation: string): unknown {
  if (isOtaError(error) || !(error instanceof Error)) return error
  const code = errorCode(error)
  if (code === 'REQUEST_TIMEOUT') {
    return new OtaError('TIMEOUT', `${operation}: no peer answered in time`, { cause: error })
  }
  if (code === 'SESSION_CLOSED') {
    return new OtaError('INCOMPLETE', `${operation}: the core was closed`, { cause: error })
  }
  for (const [fragment, otaCode, text] of knownMessages) {
    if (!error.message.includes(fragment)) continue
    const kind = otaCode === 'NO_SPACE' ? StoreFull : OtaError
    return new kind(otaCode, `${operation}: ${text}`, {
      cause: error,
      hint: hints[otaCode] ?? ''
    })
  }
  return new StoreFault(`${operation}: ${error.message}`, error)
}

/** Whether the storage hit a full disk. It then rejects writes until it is reopened. */
export function isStoreFull(error: unknown): boolean {
  return error instanceof StoreFull
}

/** Runs `action` and translates any error it throws. */
export async function withStoreErrors<T>(operation: string, action: () => Promise<T>): Promise<T> {
  try {
    return await action()
  } catch (error) {
    throw translateStoreError(error, operation)
  }
}

const damage = [
  /corrupt|checksum mismatch|CRC mismatch|\d+\.(sst|blob)\b/i,
  // The errors of a blob file's header, footer and records do not name the file.
  /\bblob (file|log|offset)\b|when reading blob|magic number mismatch|column family ID mismatch/i
]
/** These errors also name a storage file, but the file is intact. */
const hostFault =
  /No space left|quota exceeded|Too many open files|Permission denied|Read-only file system|Cannot allocate memory/i

/** Whether the machine is at fault, so that recreating the store would not help. */
export function isHostFault(error: Error): boolean {
  return hostFault.test(error.message)
}

/** Whether RocksDB reported damaged or missing files, possibly as the cause of another error. */
export function isStoreCorrupt(error: unknown): boolean {
  if (!(error instanceof Error) || isHostFault(error)) return false
  return damage.some((pattern) => pattern.test(error.message)) || isStoreCorrupt(error.cause)
}
