/** HTTP client for the daemon's control socket. */
import { request, type IncomingMessage } from 'node:http'
import { EXIT, type Code } from '../../core/base/error-codes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { formatDuration } from '../../core/base/quantities.ts'

const defaultTimeoutMs = 10_000

export interface DaemonRequest {
  readonly method: 'GET' | 'POST'
  /** For example `/status`, `/why/gdear5yo` or `/command/hold`. */
  readonly path: string
  readonly args?: Readonly<Record<string, string>>
  /** Timeout. Default: ten seconds. */
  readonly withinMs?: number
}

/** Sends a request. Rejects with the daemon's error, `NO_PEERS` if it is unreachable, or `TIMEOUT`. */
export function callDaemon(socket: string, call: DaemonRequest): Promise<object> {
  return new Promise((resolve, reject) => {
    const message = request(
      { socketPath: socket, method: call.method, path: call.path },
      (response) => {
        readJson(response).then((value) => {
          if (response.statusCode === 200) resolve(value)
          else reject(toError(value))
        }, reject)
      }
    )
    const withinMs = call.withinMs ?? defaultTimeoutMs
    message.setTimeout(withinMs, () => {
      const text = `the daemon is running, but has not finished the request in ${formatDuration(withinMs)}`
      reject(
        new OtaError('TIMEOUT', text, { hint: 'it may still do so; see: ota-node logs --events' })
      )
      message.destroy()
    })
    message.on('error', (cause) => {
      reject(
        new OtaError('NO_PEERS', `no daemon answers at ${socket}`, {
          cause,
          hint: 'start it with: ota-node run --home DIR'
        })
      )
    })
    message.end(call.args === undefined ? undefined : JSON.stringify(call.args))
  })
}

/** `onOpen` is called once the stream is connected, then `onEvent` for each event. */
export interface DaemonListener {
  onOpen(): void
  onEvent(event: string, facts: object): void
}

/** Streams the daemon's events. Resolves when the connection ends or `signal` aborts. */
export function streamDaemonEvents(
  socket: string,
  listener: DaemonListener,
  signal: AbortSignal
): Promise<void> {
  return new Promise((resolve) => {
    const message = request({ socketPath: socket, path: '/events', signal }, (response) => {
      response.setEncoding('utf8')
      let rest = ''
      response.on('data', (chunk: string) => {
        const blocks = (rest + chunk).split('\n\n')
        rest = blocks.pop() ?? ''
        for (const block of blocks) dispatchBlock(block, listener)
      })
      // A broken stream is treated like a closed one.
      response.on('error', () => resolve()).on('close', () => resolve())
      listener.onOpen()
    })
    message.on('error', () => resolve())
    message.end()
  })
}

function dispatchBlock(block: string, listener: DaemonListener): void {
  const [, event = '', data = ''] = /^event: (.*)\ndata: (.*)$/.exec(block) ?? []
  const facts: unknown = data === '' ? null : JSON.parse(data)
  if (typeof facts === 'object' && facts !== null) listener.onEvent(event, facts)
}

async function readJson(response: IncomingMessage): Promise<object> {
  response.setEncoding('utf8')
  let text = ''
  for await (const chunk of response) text += String(chunk)
  const value: unknown = JSON.parse(text)
  if (typeof value !== 'object' || value === null) {
    throw new OtaError('INTERNAL', 'the daemon response is not a JSON object')
  }
  return value
}

function toError(value: object): OtaError {
  const { code, message, hint } = value as Record<string, unknown>
  const errorCode =
    typeof code === 'string' && Object.hasOwn(EXIT, code) ? (code as Code) : 'INTERNAL'
  const text =
    typeof message === 'string' ? message : 'the daemon returned an error without a message'
  return new OtaError(errorCode, text, typeof hint === 'string' ? { hint } : {})
}
