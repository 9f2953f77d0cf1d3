/** The HTTP proxy's process. A running launcher spawns this path, so it must not move. */
import { ignoreDebugSignal } from '../../system/debug-signal.ts'
import { defaultBacklog, isRaw } from '../sockets/listening.ts'
import type { Split } from '../sockets/routing.ts'
import { Assets } from '../http-proxy/assets.ts'
import type { Upstream } from '../http-proxy/backend.ts'
import { HoldProxy } from '../http-proxy/proxy.ts'

/**
 * Entry point of the proxy process for `proxy: hold`. It receives listening sockets from the
 * launcher, whose messages it trusts, and exits with it.
 */
const proxy = new HoldProxy()
const reportMs = 200
let lastReported = ''
ignoreDebugSignal()

process.on('message', (message: unknown, socket: unknown) => {
  if (typeof message !== 'object' || message === null) return
  const fields: Record<string, unknown> = Object.fromEntries(Object.entries(message))
  const { name, key, release, host, ports, trustedProxies } = fields
  switch (fields['do']) {
    case 'open':
      // Node's types omit raw handles.
      if (isRaw(socket)) proxy.serve(String(name)).listen(socket, defaultBacklog)
      break
    case 'close':
      proxy.close(String(name))
      process.send?.({ drained: fields['id'], lost: 0 })
      break
    case 'hold':
      void hold(Number(fields['settleMs']), Number(fields['id']))
      break
    case 'await':
      void awaitLongRequests(fields)
      break
    case 'assets':
      proxy.assets = new Assets(String(fields['folder']))
      break
    case 'block':
      proxy.blocked.set(String(key), textsOf(fields['blocked'])?.map(Number) ?? [])
      break
    case 'flow':
      proxy.flow({
        key: String(key),
        release: typeof release === 'string' ? release : undefined,
        host: typeof host === 'string' ? host : undefined,
        ports: portsOf(ports),
        names: fields['names'] as Upstream['names'],
        trustedProxies: textsOf(trustedProxies)
      })
      break
    case 'split':
      proxy.split(fields['split'] as Split<Upstream> | null)
      break
    case 'drain':
      void drain(fields)
      break
    default:
  }
})
process.on('disconnect', () => process.exit(0))
// Only the launcher stops this process.
for (const signal of ['SIGINT', 'SIGHUP'] as const) process.on(signal, () => undefined)
setInterval(reportCounts, reportMs).unref()

async function drain({ key, drainMaxMs, stallMaxMs, id }: Record<string, unknown>): Promise<void> {
  const lost = await proxy.drain(String(key), Number(drainMaxMs), Number(stallMaxMs ?? Infinity))
  reportCounts()
  process.send?.({ drained: id, lost })
}

async function awaitLongRequests(fields: Record<string, unknown>): Promise<void> {
  const { forMs, stallMaxMs, id } = fields
  await proxy.awaitLongRequests({ forMs: Number(forMs), stallMaxMs: Number(stallMaxMs) })
  process.send?.({ drained: id, lost: 0 })
}

async function hold(settleMs: number, id: number): Promise<void> {
  await proxy.hold(settleMs)
  process.send?.({ drained: id, lost: 0 })
}

function reportCounts(): void {
  const { counts } = proxy
  const text = JSON.stringify(counts)
  const requests = proxy.takeRequests()
  if (text === lastReported && requests.length === 0) return
  lastReported = text
  process.send?.({ counts, requests })
}

function portsOf(value: unknown): Readonly<Record<string, number>> {
  const ports: Record<string, number> = {}
  for (const [name, port] of Object.entries(value ?? {})) ports[name] = Number(port)
  return ports
}

function textsOf(value: unknown): readonly string[] | undefined {
  return Array.isArray(value) ? value.map(String) : undefined
}
