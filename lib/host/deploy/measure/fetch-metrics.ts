import { get, type IncomingMessage } from 'node:http'
import { connect, type Socket } from 'node:net'
import { MIB } from '../../../core/base/units.ts'
import { splitAddress } from '../../launcher/listening-sockets.ts'
import { proxyHeader } from '../../launcher/proxy-protocol.ts'
import { mergeHeaders } from '../../../core/records/ota-json/probe-headers.ts'
import type { ProxyProtocol, RequestHeaders } from '../../../core/records/ota-json/types.ts'

const timeoutMs = 5_000
const pageBytesMax = 4 * MIB
const defaultHeaders = { host: 'localhost', accept: 'text/plain;version=0.0.4' }

interface RequestOptions {
  readonly headers?: RequestHeaders | undefined
  readonly proxyProtocol?: ProxyProtocol | undefined
}

/** Downloads the app's metrics page from `host:port`. Redirects are not followed. */
export async function fetchMetrics(
  address: string,
  path: string,
  options: RequestOptions = {}
): Promise<string> {
  const { proxyProtocol } = options
  const socket = connect(splitAddress(address))
  const expire = () => socket.destroy(new Error(`no complete answer within ${timeoutMs} ms`))
  const timer = setTimeout(expire, timeoutMs)
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      socket.on('error', reject).once('connect', () => {
        if (proxyProtocol !== undefined) socket.write(headerOf(socket, proxyProtocol) ?? '')
        const headers = mergeHeaders(defaultHeaders, options.headers)
        get({ path, headers, createConnection: () => socket }, resolve).on('error', reject)
      })
    })
    if (response.statusCode !== 200) throw new Error(`HTTP ${response.statusCode}, expected 200`)
    let text = ''
    for await (const part of response.setEncoding('utf8')) {
      text += String(part)
      if (text.length > pageBytesMax) throw new Error('the page is larger than 4 MiB')
    }
    return text
  } finally {
    clearTimeout(timer)
    socket.destroy()
  }
}

function headerOf(socket: Socket, version: ProxyProtocol): ReturnType<typeof proxyHeader> {
  const source = { address: socket.localAddress, port: socket.localPort }
  return proxyHeader(version, source, { address: socket.remoteAddress, port: socket.remotePort })
}
