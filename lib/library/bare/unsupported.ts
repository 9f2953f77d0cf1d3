/** Stands in for `node:http`, `node:tls` and `node:module`, which only refused features use. */
import type { Socket } from 'node:net'
import { needsNode } from './needs-node.ts'

function refuseProxy(socket: Socket): never {
  socket.destroy()
  throw needsNode('a connection through a proxy')
}

export function request(options: { createConnection(): Socket }): never {
  refuseProxy(options.createConnection())
}

export function createRequire(): never {
  throw needsNode("loading one of Node's modules")
}

// oxlint-disable-next-line import/no-default-export -- as in Node's module
export default {
  rootCertificates: [],
  createSecureContext: (): object => ({}),
  connect: ({ socket }: { readonly socket: Socket }): never => refuseProxy(socket)
}
