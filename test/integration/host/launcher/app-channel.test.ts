import test from 'brittle'
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { AppChannel } from '../../../../lib/host/launcher/process/control-stream.ts'
import { listenOnFreePort } from '../../../support/ports.ts'

test('a ping that arrives while the launcher is stalled resets the watchdog', async (t) => {
  const server = createServer()
  const app = connect(await listenOnFreePort(server), '127.0.0.1').setNoDelay()
  const [[socket]] = await Promise.all([once(server, 'connection'), once(app, 'connect')])
  const events: string[] = []
  const expired = new Promise<void>((resolve) => {
    const channel = new AppChannel(socket as Socket, {
      watchdogMs: 50,
      onMessage: () => undefined,
      onWatchdog: () => resolve(void events.push('expired')),
      onClosed: () => undefined
    })
    t.teardown(() => channel.close())
  })
  socket.on('data', () => events.push('ping'))
  t.teardown(() => {
    app.destroy()
    server.close()
  })

  app.write('WATCHDOG=1\n')
  await once(socket, 'data')
  await setImmediate()
  app.write('WATCHDOG=1\n')
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200)
  await expired
  t.alike(events, ['ping', 'ping', 'expired'])
})
