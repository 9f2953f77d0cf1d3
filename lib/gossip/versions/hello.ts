import { SECOND } from '../../base/units.ts'
import { HELLO_FEATURE, HELLO_ROLE, type Hello } from '../../records/frames/hello.ts'
import { wireVersions } from '../../records/frames/standing.ts'
import { compareOrder } from '../../trust/belief/order.ts'
import type { WireOptions } from '../options.ts'
import type { Hub } from '../ports.ts'
import { newestBeacon } from '../search/heard.ts'

/** What this node says of itself when a channel opens; `shardBits` as it counts the fleet. */
export function helloOf(hub: Hub, options: WireOptions, shardBits: number): Hello {
  const { keyPair, membership, nodePair, servesBytes, running, versions } = options
  const { trustVersion, digest } = hub.authority.heads()
  const roles =
    (servesBytes === false ? 0 : HELLO_ROLE.servesBytes) |
    (hub.catchingUp() || isLate(options) ? HELLO_ROLE.catchingUp : 0) |
    (membership !== null && nodePair !== null ? HELLO_ROLE.certified : 0) |
    (keyPair === null ? 0 : HELLO_ROLE.keepsKey)
  return {
    ...(versions ?? wireVersions),
    features: takesData(options) ? HELLO_FEATURE.data : 0,
    roles,
    shardBits,
    clockS: clampSeconds(hub.clock.wallMs()),
    trustVersion,
    digest,
    running: running?.() ?? null,
    ...newestBeacon(hub)
  }
}

/** The fleet has completed a newer release than the one that runs here. */
function isLate({ running, newest }: WireOptions): boolean {
  const here = running?.() ?? null
  const there = here === null ? null : (newest?.(here.channel) ?? null)
  return here !== null && there !== null && compareOrder(here, there) < 0
}

/** Bytes may go over connections of their own, but not beside the swarm of an app. */
function takesData({ swarm, dataPort }: WireOptions): boolean {
  return swarm === undefined && dataPort !== 'off'
}

function clampSeconds(ms: number): number {
  return Math.min(0xffffffff, Math.max(0, Math.floor(ms / SECOND)))
}
