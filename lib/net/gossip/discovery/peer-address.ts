/** Parses and formats peer addresses. */
import { fromHex, type Bytes } from '../../../core/base/bytes.ts'
import { OtaError, orNull } from '../../../core/base/errors.ts'
import { fromZ32, toZ32 } from '../../../core/trust/z32.ts'

export interface HostPort {
  readonly host: string
  readonly port: number
}

/** A peer that is dialled directly, without a DHT lookup. */
export interface StaticPeer extends HostPort {
  /** Its swarm key. */
  readonly key: Bytes
}

/** Formats `HOST:PORT#KEY`, with the key in z-base-32. */
export function formatPeer({ host, port, key }: StaticPeer): string {
  return `${host}:${port}#${toZ32(key)}`
}

/** Parses `HOST:PORT#KEY`, with the key in z-base-32 or hex. Throws `USAGE`. */
export function parsePeer(text: string): StaticPeer {
  const separator = text.indexOf('#')
  if (separator < 0) throw addressError(text, 'need HOST:PORT#KEY')
  const keyText = text.slice(separator + 1)
  const key = /^[0-9a-f]{64}$/.test(keyText) ? fromHex(keyText) : fromZ32(keyText)
  return { ...parseHostPort(text.slice(0, separator)), key }
}

/** Like `parsePeer`, but returns null for invalid text. */
export function tryParsePeer(text: string): StaticPeer | null {
  return orNull(() => parsePeer(text))
}

/** Parses `HOST:PORT`, where the host is a name or an IPv4 address. Throws `USAGE`. */
export function parseHostPort(text: string): HostPort {
  const match = /^([a-z0-9](?:[a-z0-9.-]*[a-z0-9])?):(\d{1,5})$/i.exec(text)
  const [, host, digits] = match ?? []
  const port = Number(digits)
  if (host === undefined) throw addressError(text, `need HOST:PORT${missingPart(text)}`)
  if (port < 1 || port > 65_535) throw addressError(text, 'the port must be from 1 to 65535')
  return { host, port }
}

function missingPart(text: string): string {
  if (/^:\d*$/.test(text)) return '; put the name or IPv4 address of the machine before the colon'
  if (/^[^:]*:?$/.test(text)) return '; the port is missing'
  return text.includes('://') ? ', not a URL' : ', with a host name or an IPv4 address'
}

function addressError(text: string, problem: string): OtaError {
  return new OtaError('USAGE', `peer address ${JSON.stringify(text.slice(0, 200))}: ${problem}`)
}
