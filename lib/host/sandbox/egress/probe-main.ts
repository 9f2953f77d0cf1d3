/**
 * A program that tests whether outbound traffic from a jail (a sandbox without a network) can be observed. It
 * sends one packet, and reports on descriptor 4 whether the monitor saw it. Its argument selects the mode:
 * `full` records destinations, and `count` only counts packets.
 */

import { createSocket } from 'node:dgram'
import { Socket } from 'node:net'
import { readProc } from '../../system/proc.ts'
import { packageMountPoint } from '../jail/package-mounts.ts'
import { EgressMonitor } from './monitor.ts'
import { isIsolated } from './isolation.ts'

/** A documentation address (RFC 5737). No packet leaves the jail in any case. */
const testAddress = '203.0.113.1'
const port = 9

// Anywhere else, the probe would send a real packet and capture the host's traffic.
const isInJail = import.meta.filename.startsWith(`${packageMountPoint}/`)
if (!isInJail || !isIsolated(readProc('net/dev'))) {
  process.stderr.write('the egress probe runs only in the isolated network namespace of a jail\n')
  process.exit(2)
}

const mode = process.argv[2] === 'full' ? 'full' : 'count'
const channel = new Socket({ fd: 4 })
const monitor = await EgressMonitor.start({ how: mode, decoys: [] }, () => undefined)
await new Promise<void>((resolve) => {
  // Without a route the send fails, which is what `count` mode counts.
  createSocket('udp4').send('?', port, testAddress, () => resolve())
})
const seen = await monitor?.seen()
const isSeen =
  seen?.how === 'full'
    ? seen.destinations.some((target) => target.host === testAddress && target.port === port)
    : (seen?.packets ?? 0) > 0
channel.end(isSeen ? 'seen\n' : 'missed\n', () => process.exit(0))
