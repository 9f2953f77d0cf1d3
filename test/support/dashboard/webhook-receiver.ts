import type { TestContext } from 'brittle'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import type { FleetEvent } from '../../../lib/dashboard/events.ts'

/** Records webhook requests, and answers the first `failures` of them with 503. */
export async function receiveWebhooks(t: TestContext, failures = 0) {
  const events: FleetEvent[] = []
  const server = createServer((request, response) => {
    void json(request).then((body) =>
      response.writeHead(events.push(body as FleetEvent) > failures ? 204 : 503).end()
    )
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close())
  return { events, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/token` }
}
