// The services of another machine, for `withFarMachine`.
import { execFileSync } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { createServer } from 'node:net'
import { noop } from '../../../lib/core/base/noop.ts'
import { encodeDnsAnswer, parseDnsQuery } from '../../../lib/host/sandbox/egress/resolver.ts'

const resolver = createSocket('udp4').bind(53)
resolver.on('message', (query, { port, address }) => {
  const question = parseDnsQuery(query)
  if (question) resolver.send(encodeDnsAnswer(question, '192.0.2.2'), port, address)
})
createServer((socket) => socket.on('error', noop).end(`${socket.remoteAddress}`)).listen(
  7004,
  '0.0.0.0'
)
createServer({ allowHalfOpen: true }, (socket) =>
  socket.on('error', noop).end(Buffer.alloc(2_000_000)).resume()
).listen(7006)
createServer((socket) => socket.on('error', noop).pipe(socket)).listen(7007)
createServer((socket) => {
  socket.on('error', noop)
  setTimeout(() => {
    const filter = ['state', 'established', `dport = :${socket.remotePort}`]
    const info = execFileSync('ss', ['-Hti', ...filter], { encoding: 'utf8' })
    // The handshake has two segments.
    socket.end(Number(/\bsegs_in:(\d+)/.exec(info)?.[1]) > 2 ? 'arrives' : 'is lost')
  }, 3_000)
}).listen(7005, '0.0.0.0', () => process.stdout.write('ready\n'))
