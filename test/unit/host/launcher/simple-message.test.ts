/** The shortcut for small messages must agree with llhttp. */
import test from 'brittle'
import {
  MessageParser,
  parseSimple,
  type MessageHead
} from '../../../../lib/host/launcher/http/http1.ts'
import { HeaderFields } from '../../../../lib/host/launcher/http-proxy/message.ts'

const samples = [
  ['REQUEST', 'GET /a?b=c HTTP/1.1\r\nHost: a.test\r\nConnection: Keep-Alive\r\n\r\n'],
  ['REQUEST', 'POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\nA: b c\r\n\r\nbody'],
  ['RESPONSE', 'HTTP/1.1 200 All OK\r\nDate: 10:30\r\ncontent-length: 2\r\n\r\nok'],
  ['RESPONSE', 'HTTP/1.1 404 No\r\nContent-Length: 0\r\nConnection: keep-alive\r\n\r\n'],
  ['RESPONSE', 'HTTP/1.1 200 OK\r\nA: b\r\nKeep-Alive: timeout=5\r\nContent-Length: 1\r\n\r\na']
] as const
const lines = [
  'X-Forwarded-Proto: https',
  'X_Real_IP: a',
  'Expect: a',
  'Connection: keep-alive',
  'Content-Length: 2',
  'Transfer-Encoding: chunked',
  'Connection: close',
  'Upgrade: x'
]
const noise = [
  ...'\r\n\t\0 :#%,"\\0134é'.split(''),
  '',
  '\r\n',
  ...lines.map((line) => `${line}\r\n`)
]

function events(type: 'REQUEST' | 'RESPONSE', parts: readonly (Buffer | string)[]): string {
  const seen: unknown[] = []
  let body = ''
  const handler = {
    onHead: (head: MessageHead) => {
      const { method, url, status, reason, headers, isHttp11, isUpgrade, keepAlive } = head
      const fields = new HeaderFields(head)
      const request = type === 'REQUEST' ? fields : fields.length
      seen.push(method, url, status, reason, headers, isHttp11, isUpgrade, keepAlive, request)
      return true
    },
    onBody: (part: Buffer | string) =>
      void (body += typeof part === 'string' ? part : part.toString('latin1')),
    onEnd: () => void seen.push(body)
  }
  const parser = new MessageParser(type, handler, { headBytesMax: 8_192, isLenient: false })
  const isConsumed = parts.every((part) => parser.parse(part) === part.length)
  parser.close()
  return JSON.stringify([seen, isConsumed])
}

test('whatever the shortcut accepts, llhttp reads in the same way', (t) => {
  const differences: string[] = []
  let accepted = 0
  for (const [type, text] of samples) {
    for (let at = 0; at <= text.length; at++) {
      const variants = noise.flatMap((added) =>
        [0, 1].map((removed) => text.slice(0, at) + added + text.slice(at + removed))
      )
      for (const variant of variants) {
        if (parseSimple(type, variant) === null) continue
        accepted++
        const bytes = Buffer.from(variant, 'latin1')
        if (events(type, [variant]) !== events(type, [bytes])) differences.push(variant)
      }
    }
  }
  t.alike(differences, [])
  t.ok(accepted > 1_000)
})

test('a body that looks like a message is not taken for one', (t) => {
  const inner = samples[0][1]
  const outer = `PUT / HTTP/1.1\r\nContent-Length: ${inner.length}\r\n\r\n`
  t.is(events('REQUEST', [outer, inner]), events('REQUEST', [Buffer.from(outer + inner)]))
})
