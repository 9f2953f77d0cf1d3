import type { TestContext } from 'brittle'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import type { FleetEvent } from '../../../lib/publisher/dashboard/events.ts'

/** Records webhook requests. */
export async function receiveWebhooks(t: TestContext) {
  const events: FleetEvent[] = []
  const server = createServer((request, response) => {
    void json(request).then((body) => {
      events.push(body as FleetEvent)
      response.writeHead(204).end()
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close())
  return { events, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/token` }
}
