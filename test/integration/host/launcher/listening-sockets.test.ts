import test from 'brittle'
import { spawn } from 'node:child_process'
import { addressOf, ListeningSockets } from '../../../../lib/host/launcher/sockets/listening.ts'

const block = (ms: number) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)

test('a socket is copied while the launcher is busy and other children exit', async (t) => {
  const sockets = new ListeningSockets({})
  t.teardown(() => sockets.close())
  const address = await sockets.listen('http', '127.0.0.1:0')
  // Reaping one child also reaps a helper that has exited since, before its answer is read.
  const busy = setInterval(() => spawn('echo').stdout.on('data', () => block(60)), 20)
  t.teardown(() => clearInterval(busy))
  for (const copy of await Promise.all([1, 2, 3, 4].map(() => sockets.copy('http')))) {
    t.is(addressOf(copy!), address)
    copy!.close()
  }
})
