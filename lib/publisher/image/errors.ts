import { fromChars, toText } from '../../core/base/bytes.ts'
import { OtaError, isOtaError } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'

/** Thrown by the readers of archives and layers. `readingImage` adds which one it was. */
export function badImage(reason: string, hint = 'save or build the image again'): OtaError {
  return new OtaError('BAD_TREE', reason, { hint })
}

/** Runs `read`, and starts the message of an error about the image's content with `subject`. */
export async function readingImage<T>(subject: string, read: () => Promise<T>): Promise<T> {
  try {
    return await read()
  } catch (cause) {
    if (!isOtaError(cause, 'BAD_TREE') && !isOtaError(cause, 'HASH_MISMATCH')) throw cause
    throw withMessage(cause, `${subject}: ${cause.message}`)
  }
}

function withMessage(cause: OtaError, message: string): OtaError {
  const { code, hint, facts } = cause
  return new OtaError(code, message, { ...(hint !== null && { hint }), facts, cause })
}

/** For a message. Paths in this folder are relative, and have one character per byte. */
export function showPath(path: string): string {
  return escapeText(`/${toText(fromChars(path))}`)
}
