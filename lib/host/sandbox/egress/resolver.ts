/**
 * A fake DNS server for a jail (a sandbox without a network), which shows the host names that an app looks
 * up.
 */

import { createSocket, type Socket } from 'node:dgram'
import { createServer, type Server } from 'node:net'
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

/** The name server address inside a monitored jail. */
export const resolverAddress = '10.255.255.1'
const port = 53
const messageBytesMax = 4_096

/**
 * Each name gets its own address from the benchmarking range 198.18.0.0/15, so that later packets
 * can be mapped back to the name.
 */
const firstAddress = ((198 << 24) | (18 << 16)) >>> 0
const namesMax = 4_096

export class RecordingResolver {
  readonly #onName: (name: string) => void
  readonly #addresses = new Map<string, string>()
  readonly #names = new Map<string, string>()
  readonly #socket: Socket
  readonly #server: Server

  constructor(onName: (name: string) => void) {
    this.#onName = onName
    this.#socket = createSocket('udp4', (query, { port: to, address }) => {
      const answer = this.#answer(query)
      if (answer !== null) this.#socket.send(answer, to, address)
    })
    this.#server = createServer((socket) => {
      socket.on('error', () => undefined)
      socket.once('data', (bytes: Uint8Array) => {
        const answer = this.#answer(bytes.subarray(2, messageBytesMax))
        if (answer === null) socket.destroy()
        else socket.end(Uint8Array.from([answer.length >> 8, answer.length & 0xff, ...answer]))
      })
    })
  }

  async listen(): Promise<void> {
    await new Promise<void>((resolve, reject) => {
      this.#socket.once('error', reject)
      this.#socket.bind(port, resolverAddress, resolve)
    })
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', reject)
      this.#server.listen(port, resolverAddress, resolve)
    })
    this.#socket.on('error', () => undefined)
  }

  /** The name that this address was assigned to, if any. */
  nameOf(address: string): string | null {
    return this.#names.get(address) ?? null
  }

  close(): void {
    this.#socket.close()
    this.#server.close()
  }

  #answer(bytes: Uint8Array): Uint8Array | null {
    const query = parseDnsQuery(bytes)
    if (query === null) return null
    this.#onName(query.name)
    return encodeDnsAnswer(query, query.question.type === 'A' ? this.#addressOf(query.name) : null)
  }

  #addressOf(name: string): string | null {
    const known = this.#addresses.get(name)
    if (known !== undefined) return known
    if (this.#addresses.size >= namesMax) return null
    const number = firstAddress + 1 + this.#addresses.size
    const address = [24, 16, 8, 0].map((shift) => (number >>> shift) & 0xff).join('.')
    this.#addresses.set(name, address)
    this.#names.set(address, name)
    return address
  }
}
