/** Messages whose lines end in LF alone, through the hold proxy. */
import { createServer, type Socket } from 'node:net'
import test, { type TestContext } from 'brittle'
import { MessageParser } from '../../../../lib/host/launcher/http/http1.ts'
import { holdFor, RawClient } from '../../../support/host/proxies.ts'

const get = 'GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n'

/** A proxy for an app that answers each read with `answer`. */
async function proxyFor(t: TestContext, answer: (socket: Socket, request: string) => void) {
  const app = createServer((socket) => socket.on('data', (data) => answer(socket, String(data))))
  const { port } = await holdFor(t, app)
  return async (request = get) => await new RawClient(t, port, request).all()
}

test('the client gets CRLF in the head, and the body unchanged', async (t) => {
  const cgi = 'HTTP/1.1 200 OK\r\nContent-Length: 5\nA: b\n\n\na\n\nb'
  const ask = await proxyFor(t, (socket) => socket.end(cgi))
  const head = 'HTTP/1.1 200 OK\r\nContent-Length: 5\r\nA: b\r\nConnection: close\r\n\r\n'
  t.is(await ask(), `${head}\na\n\nb`)
})

test('what follows such a response never reaches another client', async (t) => {
  const injected = 'HTTP/1.1 200 OK\r\nContent-Length: 8\r\n\r\ninjected'
  const used = new Set<Socket>()
  const ask = await proxyFor(t, (socket) => {
    socket.write(used.has(socket) ? injected : 'HTTP/1.1 302 X\r\nA: b\nContent-Length: 0\n\n')
    used.add(socket)
  })
  for (let count = 0; count < 4; count++) t.ok((await ask()).startsWith('HTTP/1.1 302'))
})

test('requests, chunk sizes and ambiguous responses stay strict', async (t) => {
  const requests: string[] = []
  let response = ''
  const ask = await proxyFor(t, (socket, request) => {
    requests.push(request)
    socket.end(response)
  })
  const chunked = 'Transfer-Encoding: chunked'
  t.ok((await ask(`POST / HTTP/1.1\r\nHost: x\r\nA: b\n${chunked}\r\n\r\n`)).includes(' 400 '))
  t.alike(requests, [])
  for (const rest of [`${chunked}\nContent-Length: 2\n\nhi`, 'A: b\rContent-Length: 2\n\nhi']) {
    response = `HTTP/1.1 200 OK\n${rest}`
    t.ok((await ask()).startsWith('HTTP/1.1 502'))
  }
  response = `HTTP/1.1 200 OK\n${chunked}\n\n2\nhi\n0\n\n`
  t.absent((await ask()).includes('hi'))
})

/** What a parser reports, and the bytes that it leaves to another protocol. */
function parse(parts: readonly string[], allowsBareLf: boolean): string {
  let seen = ''
  const parser = new MessageParser(
    'RESPONSE',
    {
      onHead: (head) => Boolean((seen += JSON.stringify([head.status, head.headers]))),
      onBody: (bytes) => void (seen += String(bytes)),
      onEnd: () => void (seen += '<end>')
    },
    { headBytesMax: 8_192, isLenient: false, allowsBareLf }
  )
  for (const part of parts) {
    const consumed = seen.includes('[101') ? 0 : parser.parse(part)
    seen += typeof consumed === 'number' ? part.slice(consumed) : consumed
  }
  parser.finish()
  parser.close()
  return seen
}

test('any mix of line endings, split anywhere, reads like CRLF', (t) => {
  const responses = [
    'HTTP/1.0 200 OK|A: b||one\n\ntwo\r\n',
    '|HTTP/1.1 100 Continue||HTTP/1.1 200 OK|Content-Length: 2||\n\n',
    'HTTP/1.1 200 OK|Transfer-Encoding: chunked||2\r\n\n\n\r\n0\r\n\r\n',
    'HTTP/1.1 101 OK|Connection: upgrade|Upgrade: x||\nraw\n\n'
  ]
  for (const response of responses) {
    const expected = parse([response.replaceAll('|', '\r\n')], false)
    const results = new Set<string>()
    for (let mask = 0; mask < 2 ** (response.split('|').length - 1); mask++) {
      let line = 0
      const text = response.replaceAll('|', () => ((mask >> line++) & 1 ? '\n' : '\r\n'))
      for (let at = 1; at <= text.length; at++) {
        results.add(parse([text.slice(0, at), text.slice(at)].filter(Boolean), true))
      }
    }
    t.alike([...results], [expected])
    t.ok(expected.includes('<end>'))
  }
})
