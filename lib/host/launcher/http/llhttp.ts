/** Access to llhttp, the HTTP parser inside Node. Node exports it but does not document it. */
import { createRequire } from 'node:module'

/** Callbacks are assigned to the numeric keys that the class names. */
export interface NativeParser {
  [callback: number]: unknown
  initialize(type: number, resource: object, headBytesMax: number, lenientFlags: number): void
  /** Returns the number of bytes consumed. */
  execute(bytes: Uint8Array): number | NodeJS.ErrnoException
  finish(): unknown
  close(): void
}

export interface Llhttp {
  readonly methods: readonly string[]
  readonly HTTPParser: {
    new (): NativeParser
    readonly REQUEST: number
    readonly RESPONSE: number
    readonly kOnMessageBegin: number
    readonly kOnHeaders: number
    readonly kOnHeadersComplete: number
    readonly kOnBody: number
    readonly kOnMessageComplete: number
    readonly kLenientAll: number
  }
}

let loaded: Llhttp | null | undefined

/** Loads the parser on first use. Null if it is missing or does not behave as expected. */
export function llhttp(): Llhttp | null {
  if (loaded !== undefined) return loaded
  try {
    // The self-test checks the shape.
    const candidate = createRequire(import.meta.url)('node:_http_common') as Llhttp
    loaded = passesSelfTest(candidate) ? candidate : null
  } catch {
    loaded = null
  }
  return loaded
}

function passesSelfTest({ HTTPParser, methods }: Llhttp): boolean {
  const seen: unknown[] = []
  const parser = new HTTPParser()
  parser.initialize(HTTPParser.REQUEST, {}, 1_024, 0)
  parser[HTTPParser.kOnHeadersComplete] = (...fields: unknown[]): number => {
    seen.push(...fields.with(3, methods[Number(fields[3])]).slice(0, 9))
    return 0
  }
  parser[HTTPParser.kOnBody] = (body: Buffer): void => void seen.push(body)
  parser[HTTPParser.kOnMessageComplete] = (): void => void seen.push('end')
  const request = Buffer.from('PUT /a HTTP/1.1\r\nContent-Length: 2\r\n\r\nok')
  const consumed = parser.execute(request)
  parser.close()
  // Bodies must be copies, because read buffers are reused.
  request.fill(0)
  const expected = '1 1 Content-Length,2 PUT /a   false true ok end'
  // oxlint-disable-next-line messages/no-matching -- It compares the events of a parser.
  return consumed === request.length && seen.join(' ') === expected
}
