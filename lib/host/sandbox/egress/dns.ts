/** DNS queries and their answers, for the jail's resolver. */
import dns, { type Question } from 'dns-packet'
import { sanitizeHostName } from './destination.ts'

export interface DnsQuery {
  readonly id: number | undefined
  readonly question: Question
  /** The name that is asked for, in lower case and without control characters. */
  readonly name: string
}

const ttlSeconds = 60

/** Parses a query with one question; null for responses and malformed messages. */
export function parseDnsQuery(bytes: Uint8Array): DnsQuery | null {
  try {
    const { id, type, questions: [question, another] = [] } = dns.decode(Buffer.from(bytes))
    if (type !== 'query' || question === undefined || another !== undefined) return null
    return { id, question, name: sanitizeHostName(question.name.toLowerCase()) }
  } catch {
    return null
  }
}

/** Builds a response with one IPv4 address, or an empty one if `address` is null. */
export function encodeDnsAnswer({ id, question }: DnsQuery, address: string | null): Uint8Array {
  return dns.encode({
    id,
    type: 'response',
    flags: dns.RECURSION_DESIRED | dns.RECURSION_AVAILABLE,
    questions: [question],
    answers:
      address === null ? [] : [{ type: 'A', name: question.name, ttl: ttlSeconds, data: address }]
  })
}
