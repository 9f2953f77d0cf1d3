/** Tells both proxies which `listen` entry of the active version a connection belongs to. */
import type { Socket } from 'node:net'
import { splitAddress } from './listening-sockets.ts'
import { plainAddress } from './proxy-protocol.ts'

/** The names of a version's `listen` entries, by the keys of their sockets. */
export type ListenNames = Readonly<Record<string, string>>

/**
 * Null if the version does not listen where the client has connected. A connection outlasts the socket
 * that accepted it if another covers its address, as after a change from 127.0.0.1 to 0.0.0.0.
 */
export function listenName(
  names: ListenNames | undefined,
  key: string,
  client: Socket
): string | null {
  if (names === undefined) return key
  return names[key] ?? Object.entries(names).find(([other]) => covers(other, client))?.[1] ?? null
}

function covers(address: string, { localAddress = '', localPort }: Socket): boolean {
  const { host, port } = splitAddress(address)
  return port === localPort && ['0.0.0.0', '::', plainAddress(localAddress)].includes(host)
}
