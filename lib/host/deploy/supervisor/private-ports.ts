/** Finds private ports on which clients can reach the app without passing the proxy. */
import { readListeners, type TcpListener } from '../../system/proc.ts'

/** One warning for each of the `ports`, by listen name, that is bound beyond loopback. */
export function privatePortWarnings(ports: Readonly<Record<string, number>>): readonly string[] {
  const entries = Object.entries(ports)
  const exposed = entries.length === 0 ? [] : readListeners().filter((item) => !isLoopback(item))
  return entries
    .filter(([, port]) => exposed.some((listener) => listener.port === port))
    .map(
      ([name, port]) =>
        `the app's private port ${port} for "${name}" is open to other machines, which can bypass ` +
        'the proxy and forge their address: bind the app to 127.0.0.1, or block the port in a firewall'
    )
}

/** 127.0.0.0/8, also mapped to IPv6, or ::1. */
function isLoopback({ address }: TcpListener): boolean {
  return /^(?:(?:0{20}ffff)?7f.{6}|0{31}1)$/.test(address)
}
