// Tests the daemon's control API over a real Unix socket. Every request gets a response or a coded
// error.
import { once } from 'node:events'
import { stat, writeFile } from 'node:fs/promises'
import { request, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { isOtaError, OtaError, type Facts } from '../../../../lib/core/base/errors.ts'
import { socketLineBytesMax } from '../../../../lib/core/base/limits.ts'
import { ControlServer, type ControlApi } from '../../../../lib/net/control/server.ts'
import { callDaemon, type DaemonRequest } from '../../../../lib/net/control/client.ts'

type Listener = (event: string, facts: Facts) => void

/** A node that records the calls it receives. */
class FakeNode implements ControlApi {
  readonly calls: unknown[] = []
  readonly listeners = new Set<Listener>()
  /** Called when a listener unsubscribes. */
  onUnsubscribe: () => void = () => {}
  /** Produces the next response, or throws. */
  respond: () => object = () => ({ message: 'done' })

  status(): Promise<object> {
    return this.#reply(['status'])
  }

  why(release: string | null): Promise<object> {
    return this.#reply(['why', release])
  }

  trust(): Promise<object> {
    return this.#reply(['trust'])
  }

  command(name: string, args: Readonly<Record<string, string>>): Promise<object> {
    return this.#reply(['command', name, args])
  }

  onEvent(fn: Listener): () => void {
    this.listeners.add(fn)
    return () => {
      this.listeners.delete(fn)
      this.onUnsubscribe()
    }
  }

  async #reply(call: unknown): Promise<object> {
    this.calls.push(call)
    return await Promise.resolve(this.respond())
  }
}

async function startServer(t: TestContext): Promise<{ node: FakeNode; socket: string }> {
  const socket = join(await t.tmp(), 'ctl.sock')
  const node = new FakeNode()
  const server = new ControlServer(node, socket)
  await server.ready()
  t.teardown(() => server.close())
  return { node, socket }
}

async function expectError(socket: string, call: DaemonRequest): Promise<OtaError> {
  try {
    await callDaemon(socket, call)
  } catch (error) {
    if (isOtaError(error)) return error
    throw error
  }
  throw new Error('expected the call to fail')
}

/** Sends a raw HTTP request and resolves when the response headers arrive. */
async function rawRequest(
  socket: string,
  { method, path, body }: { method: string; path: string; body?: string }
): Promise<IncomingMessage> {
  const message = request({ socketPath: socket, method, path })
  message.end(body)
  const [response] = (await once(message, 'response')) as [IncomingMessage]
  return response.setEncoding('utf8')
}

async function readBody(response: IncomingMessage): Promise<string> {
  let text = ''
  for await (const part of response) text += String(part)
  return text
}

async function readErrorCode(response: IncomingMessage): Promise<unknown> {
  const { code } = JSON.parse(await readBody(response)) as { readonly code: unknown }
  return code
}

test('queries and commands reach the node and return JSON', async (t) => {
  const { node, socket } = await startServer(t)
  node.respond = () => ({ state: 'idle', peers: 2 })
  t.alike(await callDaemon(socket, { method: 'GET', path: '/status' }), { state: 'idle', peers: 2 })
  await callDaemon(socket, { method: 'GET', path: '/trust' })
  await callDaemon(socket, { method: 'GET', path: '/why/' })
  await callDaemon(socket, { method: 'GET', path: '/why/gdear5yo' })
  await callDaemon(socket, { method: 'POST', path: '/command/hold' })
  const args = { release: 'gdear5yo', force: 'yes' }
  await callDaemon(socket, { method: 'POST', path: '/command/apply', args })
  t.alike(node.calls, [
    ['status'],
    ['trust'],
    ['why', null],
    ['why', 'gdear5yo'],
    ['command', 'hold', {}],
    ['command', 'apply', args]
  ])
})

test('long multi-byte responses arrive intact', async (t) => {
  const { node, socket } = await startServer(t)
  const label = 'größe ✓ 版本 '.repeat(20_000)
  node.respond = () => ({ label })
  t.alike(await callDaemon(socket, { method: 'GET', path: '/status' }), { label })
})

test('an error keeps its code, message, hint and exit code', async (t) => {
  const { node, socket } = await startServer(t)
  node.respond = () => {
    throw new OtaError('ROLLBACK_REFUSED', 'the way is closed', { hint: 'see: ota-node status' })
  }
  const error = await expectError(socket, { method: 'POST', path: '/command/rollback' })
  t.alike([error.code, error.message], ['ROLLBACK_REFUSED', 'the way is closed'])
  t.alike([error.hint, error.exit], ['see: ota-node status', 14])
})

test('an unexpected exception is INTERNAL, and the daemon keeps serving', async (t) => {
  const { node, socket } = await startServer(t)
  node.respond = () => {
    throw new TypeError('x is not a function')
  }
  const error = await expectError(socket, { method: 'GET', path: '/status' })
  t.alike([error.code, error.message], ['INTERNAL', 'x is not a function'])
  node.respond = () => ({ fine: true })
  t.alike(await callDaemon(socket, { method: 'GET', path: '/status' }), { fine: true })
})

test('a daemon that lost its launcher reports NO_PEERS', async (t) => {
  const { node, socket } = await startServer(t)
  node.respond = () => {
    throw Object.assign(new Error('the launcher is gone'), { errno: 'EPIPE' })
  }
  t.is((await expectError(socket, { method: 'GET', path: '/status' })).code, 'NO_PEERS')
})

test('a missing or stale socket is NO_PEERS, with a hint to start the daemon', async (t) => {
  const folder = await t.tmp()
  const left = join(folder, 'left.sock')
  await writeFile(left, '')
  for (const socket of [join(folder, 'none.sock'), left]) {
    const error = await expectError(socket, { method: 'GET', path: '/status' })
    t.is(error.code, 'NO_PEERS')
    t.ok(error.message.includes(socket))
    t.is(error.hint, 'start it with: ota-node run --home DIR')
  }
})

test('a wrong method or path is a usage error and does not reach the node', async (t) => {
  const { node, socket } = await startServer(t)
  const wrong = [
    ['GET', '/command/hold'],
    ['POST', '/status'],
    ['POST', '/trust'],
    ['POST', '/why/gdear5yo'],
    ['DELETE', '/status'],
    ['PUT', '/command/hold'],
    ['GET', '/'],
    ['GET', '/nothing'],
    ['GET', '/why/..'],
    ['GET', '/why/%E0%A4%A']
  ] as const
  for (const [method, path] of wrong) {
    const response = await rawRequest(socket, { method, path })
    t.is(response.statusCode, 409)
    t.is(await readErrorCode(response), 'USAGE', `${method} ${path}`)
  }
  t.alike(node.calls, [])
})

test('special characters in a release name do not affect routing', async (t) => {
  const { node, socket } = await startServer(t)
  const name = 'a b/../status?x#y'
  await callDaemon(socket, { method: 'GET', path: `/why/${encodeURIComponent(name)}` })
  t.alike(node.calls, [['why', name]])
})

test('an oversized command is rejected with OVER_LIMIT', async (t) => {
  const { node, socket } = await startServer(t)
  const fits = 'x'.repeat(socketLineBytesMax - 14)
  await callDaemon(socket, { method: 'POST', path: '/command/apply', args: { release: fits } })
  t.is(node.calls.length, 1)
  for (const release of [`${fits}x`, '✓'.repeat(socketLineBytesMax / 3), 'x'.repeat(1_000_000)]) {
    const call: DaemonRequest = { method: 'POST', path: '/command/apply', args: { release } }
    t.is((await expectError(socket, call)).code, 'OVER_LIMIT')
  }
  t.is(node.calls.length, 1, 'no oversized command reached the node')
  await callDaemon(socket, { method: 'GET', path: '/status' })
})

test('non-string arguments are dropped, and invalid JSON is a usage error', async (t) => {
  const { node, socket } = await startServer(t)
  const path = '/command/apply'
  const broken = await rawRequest(socket, { method: 'POST', path, body: '{"release":' })
  t.is(await readErrorCode(broken), 'USAGE')
  for (const body of ['null', '7', '"text"', '{"release":7,"deep":{"a":"b"},"ok":"yes"}']) {
    await readBody(await rawRequest(socket, { method: 'POST', path, body }))
  }
  t.alike(node.calls, [
    ['command', 'apply', {}],
    ['command', 'apply', {}],
    ['command', 'apply', {}],
    ['command', 'apply', { ok: 'yes' }]
  ])
})

test('events are streamed to every client until it disconnects', async (t) => {
  const { node, socket } = await startServer(t)
  const first = await rawRequest(socket, { method: 'GET', path: '/events' })
  const second = await rawRequest(socket, { method: 'GET', path: '/events' })
  t.is(first.headers['content-type'], 'text/event-stream')
  t.is(node.listeners.size, 2)
  const received = [once(first, 'data'), once(second, 'data')]
  for (const fn of node.listeners) fn('halted', { release: 'gdear5yo', note: 'a\nb' })
  const expected = 'event: halted\ndata: {"release":"gdear5yo","note":"a\\nb"}\n\n'
  t.alike(await Promise.all(received), [[expected], [expected]], 'a newline cannot forge an event')
  const [left] = [...node.listeners]
  const unsubscribed = new Promise<void>((resolve) => {
    node.onUnsubscribe = resolve
  })
  first.destroy()
  await unsubscribed
  t.absent(node.listeners.has(left!))
  t.is(node.listeners.size, 1)
})

test('the socket is owner-only, replaces a stale file, and closes cleanly', async (t) => {
  const socket = join(await t.tmp(), 'ctl.sock')
  await writeFile(socket, 'left by a daemon that was killed')
  const node = new FakeNode()
  const server = new ControlServer(node, socket)
  await server.ready()
  const { mode } = await stat(socket)
  t.is(mode & 0o777, 0o600)
  const events = await rawRequest(socket, { method: 'GET', path: '/events' })
  const closed = new Promise<void>((resolve) => events.on('close', () => resolve()))
  events.on('error', () => undefined)
  await server.close()
  await server.close()
  await closed
  t.is(node.listeners.size, 0, 'all listeners are removed')
  t.is((await expectError(socket, { method: 'GET', path: '/status' })).code, 'NO_PEERS')
})

test('a slow request is not reported as a missing daemon', async (t) => {
  const { node, socket } = await startServer(t)
  node.respond = () => new Promise(() => {})
  const call = callDaemon(socket, { method: 'GET', path: '/status', withinMs: 50 })
  await t.exception(call, /the daemon is running, but has not finished the request/)
  t.ok(isOtaError(await call.catch((error: unknown) => error), 'TIMEOUT'))
})
