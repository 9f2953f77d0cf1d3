import test from 'brittle'
import { once } from 'node:events'
import { connect } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { noop } from '../../../../lib/core/base/noop.ts'
import { Frontend } from '../../../../lib/host/launcher/frontend.ts'
import { reservePort } from '../../../support/ports.ts'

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
    const client = connect(port, '127.0.0.1')
    await t.exception(once(client, 'connect'), /ECONNREFUSED/, `after ${turns} turns`)
    client.destroy()
  }
})
