/** The public services of the test internet: a DHT and an HTTP proxy. It runs in the backbone. */
import { createServer } from 'node:http'
import { connect, type Socket } from 'node:net'
import HyperDHT from 'hyperdht'
import { noop } from '../../../lib/core/base/noop.ts'
import { dhtHosts, dhtPort, hub, proxy } from './addresses.ts'

const [first = '', ...others] = dhtHosts
// Cast: the product does not use this function, so its types leave it out.
const { bootstrapper } = HyperDHT as unknown as {
  bootstrapper: (port: number, host: string, options: object) => HyperDHT
}
const nodes = [bootstrapper.call(HyperDHT, dhtPort, first, { host: first })]
await nodes[0]?.fullyBootstrapped()
for (const host of others) {
  const bootstrap = [{ host: first, port: dhtPort }]
  nodes.push(new HyperDHT({ host, port: dhtPort, bootstrap, ephemeral: false, firewalled: false }))
  await nodes.at(-1)?.fullyBootstrapped()
}

const server = createServer().on('connect', ({ url }, client: Socket) => {
  client.on('error', noop)
  if (url !== `${hub.ipv4}:${hub.port}`) {
    client.end('HTTP/1.1 403 Forbidden\r\n\r\n')
    return
  }
  const upstream = connect(hub.port, hub.ipv4, () => {
    client.write('HTTP/1.1 200 OK\r\n\r\n')
    client.pipe(upstream).pipe(client)
  })
  upstream.on('error', noop).on('close', () => client.destroy())
  client.on('close', () => upstream.destroy())
})
process.on('disconnect', () => process.exit())
server.listen(proxy.port, proxy.host, () => process.send?.(nodes.length))
