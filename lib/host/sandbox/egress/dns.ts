/** Minimal DNS message handling for the jail's resolver. */
import { sanitizeHostName } from './destination.ts'

export interface DnsQuestion {
  /** Lower case, without a final dot. */
  readonly name: string
  readonly type: number
  /** Where the question ends in the message. */
  readonly end: number
}

const headerBytes = 12
const labelsMax = 128
export const typeA = 1

/** Parses a query with one question; null for responses and malformed messages. */
export function parseDnsQuestion(bytes: Uint8Array): DnsQuestion | null {
  const [flags = 0x80, count = 0] = [bytes[2], bytes[5]]
  if (bytes.length < headerBytes || (flags & 0x80) !== 0 || count !== 1 || bytes[4] !== 0) {
    return null
  }
  const labels: string[] = []
  let offset = headerBytes
  for (;;) {
    const length = bytes[offset]
    if (length === undefined || length > 63 || labels.length > labelsMax) return null
    offset++
    if (length === 0) break
    if (offset + length > bytes.length) return null
    labels.push(String.fromCodePoint(...bytes.subarray(offset, offset + length)))
    offset += length
  }
  if (offset + 4 > bytes.length) return null
  const type = ((bytes[offset] ?? 0) << 8) | (bytes[offset + 1] ?? 0)
  return { name: sanitizeHostName(labels.join('.').toLowerCase()), type, end: offset + 4 }
}

/** Builds a response with one IPv4 address, or an empty one if `address` is null. */
export function encodeDnsAnswer(
  query: Uint8Array,
  question: DnsQuestion,
  address: readonly number[] | null
): Uint8Array {
  const head = query.slice(0, question.end)
  // Response, recursion available, no error; one question and at most one answer.
  head.set([0x81, 0x80, 0, 1, 0, address === null ? 0 : 1, 0, 0, 0, 0], 2)
  if (address === null) return head
  // Pointer to the question's name, type A, class IN, TTL 60 s, length 4.
  const record = [0xc0, headerBytes, 0, typeA, 0, 1, 0, 0, 0, 60, 0, 4, ...address]
  return Uint8Array.from([...head, ...record])
}
