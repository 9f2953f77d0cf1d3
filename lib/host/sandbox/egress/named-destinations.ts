/** Finds the destinations that the values of an app's variables name, such as its database. */
import { dirname } from 'node:path'
import { destinationMatcher } from './declared-destinations.ts'
import type { Destination } from './destination.ts'

/** A host and its port, alone or in a URL. A URL parser would refuse lists of hosts, and `jdbc:` URLs. */
const addressPattern = /^(?:[\w+.:-]+:\/\/)?(?:.*@)?(\[[\da-f:.]+\]|[\w.-]+)(?::(\d+))?(?:\/|$)/i

/** A host without a port stands for all of its ports, since the port may be a default. */
export function namedMatcher(values: readonly string[]): (destination: Destination) => boolean {
  const words = values.flatMap((value) => value.split(/[\s,;=&?()"']+/))
  const lines = words.flatMap((word) => {
    const [, host, port = '*'] = addressPattern.exec(word) ?? []
    return host === undefined ? [] : [`tcp:${host}:${port}`, `udp:${host}:${port}`]
  })
  const isListed = destinationMatcher(lines)
  return ({ proto, host, port }) => {
    if (proto === 'unix') return words.some((word) => word.includes(host) || word === dirname(host))
    // The name of an SRV record has the service and the protocol before the host.
    const name = proto === 'dns' ? host.replace(/^_[\w-]+\._[a-z]+\./, '') : host
    return isListed({ proto, host: name, port })
  }
}
