/** Pins the undocumented Node socket behaviour that data connections rely on. */
import { connect, createServer, type Socket } from 'node:net'
import test from 'brittle'
import { waitFor } from '../../../support/wait.ts'
import { listenOnFreePort } from '../../../support/ports.ts'

interface Handle {
  readonly reading: boolean
  readStart(): number
  readStop(): number
}

test('the handle of a socket stops and starts reading at once', async (t) => {
  const accepted: Socket[] = []
  const server = createServer((socket) => accepted.push(socket))
  const port = await listenOnFreePort(server)
  const dialled = connect(port, '127.0.0.1')
  await waitFor('connected', () => accepted.length === 1 && !dialled.connecting)
  t.teardown(() => {
    for (const socket of [dialled, ...accepted]) socket.destroy()
    server.close()
  })
  for (const [socket, other] of [
    [dialled, accepted[0]!],
    [accepted[0]!, dialled]
  ] as const) {
    let received = ''
    socket.on('data', (bytes) => (received += bytes.toString()))
    other.write('a')
    await waitFor('first byte', () => received === 'a')
    // oxlint-disable-next-line no-underscore-dangle -- ReadCoalescer uses this handle
    const handle = (socket as unknown as { readonly _handle: Handle })._handle
    t.is(handle.reading, true)
    t.is(handle.readStop(), 0)
    other.write('b')
    // Writing still works. Once "c" arrives, the earlier "b" has been delivered too.
    const echo = new Promise<void>((resolve) => other.once('data', () => resolve()))
    socket.write('c')
    await echo
    t.is(received, 'a', 'nothing is read while stopped')
    t.is(handle.readStart(), 0)
    await waitFor('second byte', () => received === 'ab')
  }
})
