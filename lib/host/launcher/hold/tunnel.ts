import { STATUS_CODES, type ClientRequest, type IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { whenConnected, type Outcome, type Transfer, type TransferOptions } from './backend.ts'
import { encodeHead, responseHeaders, statusLine } from './headers.ts'

/**
 * Forwards an upgrade request, such as a WebSocket handshake. Raw bytes pass only after the app
 * answers 101. Any other response ends the connection, so no later request bypasses the proxy.
 */
export class Tunnel implements Transfer {
  readonly #request: IncomingMessage
  readonly #client: Socket
  readonly #options: TransferOptions
  #upstream: ClientRequest | Socket | null = null
  #state: 'connecting' | 'sent' | 'declined' | 'upgraded' | 'ended' = 'connecting'
  #bodyLeft: number

  /** Everything after the request's head must still be unread in its socket. */
  constructor(request: IncomingMessage, options: TransferOptions) {
    this.#request = request
    this.#client = request.socket
    this.#options = options
    this.#bodyLeft = Number(request.headers['content-length'] ?? 0)
  }

  get isLongLived(): boolean {
    return this.#state === 'upgraded'
  }

  start(): void {
    const { backend, port } = this.#options
    const upstream = this.#client.destroyed ? null : backend.request(port, this.#request, 'upgrade')
    if (upstream === null) {
      this.#fail('left', 400)
      return
    }
    this.#upstream = upstream
    whenConnected(upstream, () => {
      this.#state = 'sent'
      if (this.#bodyLeft === 0) upstream.end()
      else this.#client.on('data', this.#onBody).on('end', this.#onBodyAborted)
    })
    upstream.on('error', () => {
      if (this.#state === 'connecting') this.#end('unsent')
      else if (this.#state === 'sent') this.#fail('lost', 502)
    })
    upstream.on('upgrade', (answer, socket, head) => this.#upgraded(answer, socket, head))
    upstream.on('response', (answer) => this.#declined(answer))
    this.#client.on('close', this.#onClose)
  }

  cut(): void {
    this.#fail('lost', 503)
  }

  readonly #onClose = (): void => {
    this.#end(this.#client.writableFinished ? 'passed' : 'left')
  }

  readonly #onBodyAborted = (): void => this.#fail('left', 400)

  /** Node does not parse the body of an upgrade request. */
  readonly #onBody = (bytes: Buffer): void => {
    const body = bytes.subarray(0, this.#bodyLeft)
    this.#bodyLeft -= body.length
    this.#client.pause()
    if (this.#bodyLeft > 0) {
      this.#upstream?.write(body, () => this.#client.resume())
      return
    }
    this.#stopBody()
    this.#client.unshift(bytes.subarray(body.length))
    this.#upstream?.end(body)
  }

  #stopBody(): void {
    this.#client.off('data', this.#onBody).off('end', this.#onBodyAborted)
  }

  #upgraded(answer: IncomingMessage, socket: Socket, head: Buffer): void {
    const client = this.#client
    this.#state = 'upgraded'
    this.#upstream = socket
    this.#stopBody()
    socket.setNoDelay(true)
    socket.on('error', () => client.destroySoon()).on('close', () => client.destroySoon())
    client.write(Buffer.concat([encodeHead(statusLine(answer), answer.rawHeaders), head]))
    client.pipe(socket).pipe(client)
  }

  #declined(answer: IncomingMessage): void {
    const client = this.#client
    this.#state = 'declined'
    const headers = [...responseHeaders(answer, false), 'Connection', 'close']
    client.write(encodeHead(statusLine(answer), headers))
    answer.on('error', () => this.#fail('lost', 502))
    answer.on('end', () => client.resume().destroySoon())
    answer.pipe(client, { end: false })
  }

  #fail(outcome: Outcome, status: number): void {
    const state = this.#state
    if (!this.#end(outcome) || this.#client.destroyed) return
    if (state === 'upgraded' || this.#client.writableEnded) this.#client.destroy()
    else if (state === 'declined') this.#client.resetAndDestroy()
    else rejectUpgrade(this.#client, status)
  }

  #end(outcome: Outcome): boolean {
    if (this.#state === 'ended') return false
    this.#state = 'ended'
    this.#stopBody()
    this.#client.off('close', this.#onClose)
    this.#upstream?.destroy()
    this.#options.onEnd(outcome)
    return true
  }
}

/** Answers an upgrade request with an error and closes its connection. */
export function rejectUpgrade(client: Socket, statusCode: number): void {
  const line = statusLine({ statusCode, statusMessage: STATUS_CODES[statusCode] })
  client.write(encodeHead(line, ['connection', 'close', 'content-length', '0']))
  client.destroySoon()
}
