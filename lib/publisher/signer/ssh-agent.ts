import { createConnection, type Socket } from 'node:net'
import { concat, copy, equal, fromText, toText, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { KIB } from '../../core/base/units.ts'
import { errnoOf } from '../../host/system/system-errors.ts'
import { pluralize } from '../../core/base/format-text.ts'

/**
 * A minimal OpenSSH agent client (draft-miller-ssh-agent) that lists keys and signs. It supports
 * only Ed25519, for which the agent signs the message without hashing it first.
 */
const REQUEST_IDENTITIES = 11
const IDENTITIES_ANSWER = 12
const SIGN_REQUEST = 13
const SIGN_RESPONSE = 14
const FAILURE = 5
const ED25519 = 'ssh-ed25519'
const MESSAGE_BYTES_MAX = 256 * KIB
const IDENTITIES_MAX = 2_048

export interface Agent {
  /** Path of its socket: `SSH_AUTH_SOCK`. */
  readonly socketPath: string
  readonly timeoutMs: number
  readonly signal: AbortSignal
}

/**
 * Returns an unverified signature from the agent. Throws `TIMEOUT`, or `SIGNER_FAILED` if the agent
 * is unreachable, lacks the key or refuses.
 */
export async function signWithAgent(agent: Agent, key: Bytes, message: Bytes): Promise<Bytes> {
  return await withAgent(agent, async (send) => {
    const keys = parseIdentities(await send(new Uint8Array([REQUEST_IDENTITIES])))
    if (!keys.some((candidate) => equal(candidate, key))) throw keyNotFoundError(keys.length)
    const blob = concat([text(ED25519), string(key)])
    const flags = new Uint8Array(4)
    const request = [new Uint8Array([SIGN_REQUEST]), string(blob), string(message), flags]
    return parseSignature(await send(concat(request)))
  })
}

/** Parses the Ed25519 keys in an identities response. */
function parseIdentities(response: Bytes): readonly Bytes[] {
  const reader = new ResponseReader(response, IDENTITIES_ANSWER)
  const count = reader.u32()
  if (count > IDENTITIES_MAX) throw protocolError()
  const keys: Bytes[] = []
  for (let index = 0; index < count; index++) {
    const key = ed25519Key(reader.string())
    reader.string()
    if (key !== null) keys.push(key)
  }
  return keys
}

/**
 * Parses an OpenSSH public key file: `ssh-ed25519 BASE64 COMMENT`. Throws `BAD_KEY` for other key
 * types, including `sk-` keys, which do not produce plain Ed25519 signatures.
 */
export function readSshPublicKey(line: string, fileName: string): Bytes {
  const [kind = '', base64 = ''] = line.trim().split(/\s+/)
  const key = ed25519Key(new Uint8Array(Buffer.from(base64, 'base64')))
  if (kind === ED25519 && key !== null) return key
  const found = /^[a-z0-9@.-]{1,64}$/.test(kind) ? `a key of kind ${kind}` : 'no OpenSSH public key'
  throw new OtaError('BAD_KEY', `${fileName} holds ${found}, need ssh-ed25519`, {
    hint: 'create one with ssh-keygen -t ed25519 -f FILE, then pass --public FILE.pub'
  })
}

/** The 32 bytes in an OpenSSH public key blob; null for any other kind of key. */
function ed25519Key(blob: Bytes): Bytes | null {
  const head = text(ED25519)
  const isEd25519 = blob.byteLength === head.byteLength + 36 && equal(blob.subarray(0, 15), head)
  return isEd25519 ? blob.slice(head.byteLength + 4) : null
}

function parseSignature(response: Bytes): Bytes {
  if (response[0] === FAILURE) {
    throw new OtaError('SIGNER_FAILED', 'ssh-agent refuses to sign with this key', {
      hint: 'a key added with ssh-add -c needs confirmation; see: ssh-add -l'
    })
  }
  const signature = new ResponseReader(new ResponseReader(response, SIGN_RESPONSE).string(), null)
  const kind = toText(signature.string())
  const bytes = signature.string()
  if (kind === ED25519 && bytes.byteLength === 64) return copy(bytes)
  throw new OtaError('SIGNER_FAILED', 'ssh-agent returned a signature that is not Ed25519')
}

type SendRequest = (request: Bytes) => Promise<Bytes>

/** Runs sequential requests on one connection, then closes it. */
async function withAgent<T>(agent: Agent, action: (send: SendRequest) => Promise<T>): Promise<T> {
  const socket = createConnection(agent.socketPath)
  const reader = new FrameReader(socket)
  const stop = (error: OtaError): void => reader.fail(error)
  const timer = setTimeout(() => stop(timeoutError(agent.timeoutMs)), agent.timeoutMs)
  const onAbort = (): void => stop(new OtaError('SIGNER_FAILED', 'ssh-agent signing was cancelled'))
  agent.signal.addEventListener('abort', onAbort, { once: true })
  socket.on('error', (cause) => stop(connectError(agent.socketPath, cause)))
  socket.on('close', () => stop(protocolError()))
  try {
    return await action(async (request) => {
      socket.write(string(request))
      return await reader.next()
    })
  } finally {
    clearTimeout(timer)
    agent.signal.removeEventListener('abort', onAbort)
    socket.destroy()
  }
}

/** Reads length-prefixed frames one at a time. */
class FrameReader {
  #buffer: Bytes = new Uint8Array(0)
  #error: OtaError | null = null
  #waiting: (() => void) | null = null

  constructor(socket: Socket) {
    socket.on('data', (part: Buffer) => {
      this.#buffer = concat([this.#buffer, part])
      this.#waiting?.()
    })
  }

  /** Fails the pending read. The first error wins. */
  fail(error: OtaError): void {
    this.#error ??= error
    this.#waiting?.()
  }

  async next(): Promise<Bytes> {
    for (;;) {
      if (this.#buffer.byteLength >= 4) {
        const size = sizeAt(this.#buffer, 0)
        if (size === 0 || size > MESSAGE_BYTES_MAX) throw protocolError()
        if (this.#buffer.byteLength >= 4 + size) {
          const frame = this.#buffer.slice(4, 4 + size)
          this.#buffer = this.#buffer.slice(4 + size)
          return frame
        }
      }
      if (this.#error !== null) throw this.#error
      await new Promise<void>((resolve) => (this.#waiting = resolve))
    }
  }
}

/** Reads response fields in order; throws if truncated. */
class ResponseReader {
  readonly #bytes: Bytes
  #at = 0

  constructor(bytes: Bytes, kind: number | null) {
    this.#bytes = bytes
    if (kind === null) return
    if (bytes[0] !== kind) throw protocolError()
    this.#at = 1
  }

  u32(): number {
    if (this.#at + 4 > this.#bytes.byteLength) throw protocolError()
    const value = sizeAt(this.#bytes, this.#at)
    this.#at += 4
    return value
  }

  string(): Bytes {
    const size = this.u32()
    if (this.#at + size > this.#bytes.byteLength) throw protocolError()
    const part = this.#bytes.subarray(this.#at, this.#at + size)
    this.#at += size
    return part
  }
}

function sizeAt(bytes: Bytes, at: number): number {
  return new DataView(bytes.buffer, bytes.byteOffset + at, 4).getUint32(0, false)
}

/** Encodes an SSH string: a big-endian u32 length, then the bytes. */
function string(bytes: Bytes): Bytes {
  const size = new Uint8Array(4)
  new DataView(size.buffer).setUint32(0, bytes.byteLength, false)
  return concat([size, bytes])
}

function text(arg: string): Bytes {
  return string(fromText(arg))
}

function keyNotFoundError(count: number): OtaError {
  const have = count === 0 ? 'no Ed25519 key' : pluralize(count, 'other Ed25519 key')
  return new OtaError('SIGNER_FAILED', `ssh-agent does not hold this key; it holds ${have}`, {
    hint: 'add it: ssh-add KEYFILE'
  })
}

function connectError(path: string, cause: unknown): OtaError {
  const reason = errnoOf(cause) ?? 'no answer'
  return new OtaError('SIGNER_FAILED', `cannot connect to ssh-agent at ${path}: ${reason}`, {
    hint: 'start one and add the key: eval "$(ssh-agent)" && ssh-add KEYFILE',
    cause
  })
}

function protocolError(): OtaError {
  return new OtaError('SIGNER_FAILED', 'invalid ssh-agent response at SSH_AUTH_SOCK')
}

function timeoutError(timeoutMs: number): OtaError {
  return new OtaError('TIMEOUT', `ssh-agent timed out after ${timeoutMs / 1_000} s`, {
    hint: 'it may be waiting for confirmation; increase --timeout'
  })
}
