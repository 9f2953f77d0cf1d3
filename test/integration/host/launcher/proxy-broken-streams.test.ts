/** An event stream is a failure exactly if the app breaks it off while it should be serving. */
import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import * as http2 from 'node:http2'
import test, { type TestContext } from 'brittle'
import { RouteMemory } from '../../../../lib/host/launcher/measure/route-memory.ts'
import { SlotMeter } from '../../../../lib/host/launcher/measure/slot-meter.ts'
import { holdFor, RawClient, relayFor } from '../../../support/host/proxies.ts'
import { until } from '../../../support/wait.ts'

type Ending = 'complete' | 'close' | 'reset' | 'leave' | 'drain'

interface OpenStream {
  readonly endings: Readonly<Record<Ending, () => unknown>>
  /** The meter, with all that the proxy has counted. */
  readonly read: () => SlotMeter
  readonly isOver: () => boolean
}

const events = { 'content-type': 'text/event-stream' }
const atOnce = { lingerMs: 0, drainMaxMs: 0 }

async function openHttp1(t: TestContext, proxy: 'bytes' | 'hold'): Promise<OpenStream> {
  const responses: ServerResponse[] = []
  const app = createServer((_request, response) => {
    responses.push(response)
    response.writeHead(200, events).write('data: first\n\n')
  })
  const bytes = proxy === 'bytes' ? await relayFor(t, app) : null
  const hold = bytes === null ? await holdFor(t, app) : null
  const meter = bytes?.meter ?? new SlotMeter(new RouteMemory())
  const request = 'GET /chat HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n'
  const client = new RawClient(t, (bytes ?? hold)!.port, request)
  await client.receives('first')
  const response = responses[0]!
  return {
    endings: {
      complete: () => response.end(),
      close: () => response.socket!.end(),
      reset: () => response.socket!.resetAndDestroy(),
      leave: () => client.socket.end(),
      drain: () => bytes?.relay.drain(bytes.target, atOnce) ?? hold!.proxy.drain('a', 0)
    },
    read: () => {
      for (const [, ...taken] of hold?.proxy.takeRequests() ?? []) meter.add(...taken)
      return meter
    },
    isOver: () => client.socket.closed
  }
}

async function openHttp2(t: TestContext): Promise<OpenStream> {
  const streams: http2.ServerHttp2Stream[] = []
  const app = http2.createServer().on('stream', (stream: http2.ServerHttp2Stream) => {
    streams.push(stream.on('error', () => undefined))
    stream.respond({ ':status': 200, ...events })
    stream.write('data: first\n\n')
  })
  const { port, meter, relay, target } = await relayFor(t, app)
  const session = http2.connect(`http://127.0.0.1:${port}`).on('error', () => undefined)
  t.teardown(() => session.destroy())
  const call = session.request({ ':path': '/chat' }).on('error', () => undefined)
  await once(call, 'data')
  const stream = streams[0]!
  return {
    endings: {
      complete: () => stream.end(),
      close: () => stream.session!.destroy(),
      reset: () => stream.destroy(new Error('the generator failed')),
      leave: () => call.close(http2.constants.NGHTTP2_CANCEL),
      drain: () => relay.drain(target, atOnce)
    },
    read: () => meter,
    isOver: () => call.closed && stream.closed
  }
}

const proxies = {
  bytes: (t: TestContext) => openHttp1(t, 'bytes'),
  hold: (t: TestContext) => openHttp1(t, 'hold'),
  'HTTP/2': openHttp2
}

for (const [name, open] of Object.entries(proxies)) {
  test(`${name}: only a stream that the app breaks off is a failure`, async (t) => {
    for (const isStopping of [false, true]) {
      for (const ending of ['complete', 'close', 'reset', 'leave', 'drain'] as const) {
        const { endings, read, isOver } = await open(t)
        read().setStopping(isStopping)
        await endings[ending]()
        await until(isOver)
        const { successes, failures } = read().routes(0).routes[0]![1]
        const fails = !isStopping && (ending === 'close' || ending === 'reset')
        t.alike(
          [successes, failures],
          fails ? [0, 1] : [1, 0],
          `${ending}, stopping: ${isStopping}`
        )
        t.is(read().view('relay').outcomes?.successes, 1, 'an exported counter never falls')
      }
    }
  })
}
