/** A launcher that stops leaves no public port open, whenever the stop comes. */
import test from 'brittle'
import { once } from 'node:events'
import { connect } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { noop } from '../../../../lib/core/base/noop.ts'
import { Frontend } from '../../../../lib/host/launcher/frontend.ts'
import { reservePort } from '../../../support/ports.ts'
import { waitFor } from '../../../support/wait.ts'

async function isRefused(port: number): Promise<boolean> {
  const client = connect(port, '127.0.0.1')
  const result = await Promise.allSettled([once(client, 'connect')])
  client.destroy()
  return result[0].status === 'rejected'
}

test('a stop closes a public address that is just being opened', async (t) => {
  for (const turns of [0, 1, 2, 4, 16, 64]) {
    const slots = { a: { isFree: false }, b: { isFree: true } }
    const { addresses } = new Frontend({ pids: await t.tmp(), slots: slots as never, failed: noop })
    const port = await reservePort()
    await addresses.request({ name: 'http', addr: `127.0.0.1:${port}`, how: 'relay' })
    addresses.assign('a', { ports: ['http'] } as never)
    addresses.update((_, error) => t.fail(error.message))
    for (let turn = 0; turn < turns; turn++) await setImmediate()
    addresses.close()
    await addresses.idle()
    // The process that has duplicated the socket holds it until it exits.
    const closed = waitFor('the port to close', () => isRefused(port), { timeoutMs: 5_000 })
    await t.execution(closed, `after ${turns} turns`)
  }
})
