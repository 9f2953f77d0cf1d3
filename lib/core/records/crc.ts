import crc from 'crc-32'
import type { Bytes } from '../base/bytes.ts'

/** CRC-32 (polynomial 0xEDB88320) as 8 hex digits. Detects corruption, not tampering. */
export function crc32(bytes: Bytes): string {
  return (crc.buf(bytes) >>> 0).toString(16).padStart(8, '0')
}
