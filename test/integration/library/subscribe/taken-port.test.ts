/** Tests a taken UDP port, in a separate process that must exit once the library is closed. */
import { execFile } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { promisify } from 'node:util'
import test from 'brittle'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { reservePort } from '../../../support/ports.ts'

/** Subscribes in a new process, and returns its output. Rejects if the process does not exit. */
async function subscribeAndClose(folder: string, port: number, steps: string): Promise<string> {
  const network = toZ32(new Uint8Array(32).fill(1))
  const options = { network, folder, bootstrap: [], host: '127.0.0.1', port }
  const program = `
    import { createSocket } from 'node:dgram'
    import { once } from 'node:events'
    import { subscribe } from '${import.meta.resolve('../../../../lib/index.js')}'
    const subscription = subscribe(${JSON.stringify(options)})
    try {
      await subscription.ready()
      ${steps}
    } catch (error) {
      console.log(error.code)
    }
    await subscription.close()
    console.log('closed')`
  const args = ['--input-type=module', '-e', program]
  return (await promisify(execFile)(process.execPath, args, { timeout: 70_000 })).stdout
}

test('a program exits after it could not bind its port', async (t) => {
  const socket = createSocket('udp4').bind(0, '127.0.0.1')
  t.teardown(() => socket.close())
  await once(socket, 'listening')
  const output = await subscribeAndClose(await t.tmp(), socket.address().port, '')
  t.is(output, 'CONFIG_INVALID\nclosed\n')
})

test('resume fails while the port is taken, and can be repeated or closed', async (t) => {
  const port = await reservePort()
  const takePort = `
    await subscription.suspend()
    const socket = createSocket('udp4').bind(${port}, '127.0.0.1').unref()
    await once(socket, 'listening')`
  const closed = await subscribeAndClose(
    await t.tmp(),
    port,
    `${takePort}; await subscription.resume()`
  )
  t.is(closed, 'CONFIG_INVALID\nclosed\n')
  const repeat = `${takePort}
    await subscription.resume().catch((error) => console.log(error.code))
    await once(socket.close(), 'close')
    await subscription.resume()
    await once(createSocket('udp4').bind(${port}, '127.0.0.1').unref(), 'listening')`
  t.is(await subscribeAndClose(await t.tmp(), port, repeat), 'CONFIG_INVALID\nEADDRINUSE\nclosed\n')
})
