import type { TestContext } from 'brittle'
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import type { FleetEvent } from '../../../../lib/publisher/dashboard/events.ts'
import { listenOnFreePort } from '../../ports.ts'

/** Records webhook requests. */
export async function receiveWebhooks(t: Pick<TestContext, 'teardown'>) {
  const events: FleetEvent[] = []
  const server = createServer((request, response) => {
    void json(request).then((body) => {
      events.push(body as FleetEvent)
      response.writeHead(204).end()
    })
  })
  const port = await listenOnFreePort(server)
  t.teardown(() => server.close())
  return { events, url: `http://127.0.0.1:${port}/token` }
}
