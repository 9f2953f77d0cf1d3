/** Resolves, saves and advertises a publisher's network settings. */
import { readInvite } from '../../core/trust/z32-file.ts'
import {
  formatPeer,
  parseAnyPeer,
  parseBootstrap,
  parseHostPort,
  type HostPort
} from '../../net/gossip/discovery/peer-address.ts'
import { openIdentity, type Identity } from '../../net/replica/identity.ts'
import type { InviteAddresses } from '../../core/records/authority/invite-addresses.ts'
import { equal } from '../../core/base/bytes.ts'
import { decodeMembership } from '../../core/records/authority/membership.ts'
import { findInviteError } from '../../core/trust/invites.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { PublisherContext } from '../context.ts'
import type { PublisherNetworkOptions } from './publisher-peer.ts'
import { homeEndpoint } from './home-address.ts'
import type { SeederRecord } from './seeder-record.ts'
import { formatParseError } from '../../core/base/user-text.ts'
import { fromText } from '../../core/base/bytes.ts'
import { readToml } from '../../host/config/toml.ts'
import { userFileBytesMax } from '../../core/base/limits.ts'

export interface SwarmConfig {
  readonly peers?: readonly string[] | undefined
  /** `public`, `none`, or `HOST:PORT` separated by commas. */
  readonly bootstrap?: string | undefined
  readonly host?: string | undefined
  readonly port?: number | undefined
  /** The TCP port on which a seeder accepts peers. It is not saved. */
  readonly tcp?: number | undefined
  /** The name or address at which nodes reach this machine, if it is not `host`. */
  readonly advertise?: string | undefined
}

export const settingsPath = ({ paths }: PublisherContext): string => `${paths.home}/swarm.toml`

/** Completes `given` from `file`, then from a running `seeder`, then the home's saved settings. */
export async function resolveSettings(
  publisher: PublisherContext,
  given: SwarmConfig,
  file: string | null,
  seeder: SeederRecord | null = null
): Promise<SwarmConfig> {
  const saved = settingsPath(publisher)
  const layers: readonly SwarmConfig[] = [
    given,
    file === null ? {} : await readSwarm(publisher, file),
    { ...seeder, host: seeder?.host ?? undefined, port: seeder?.port ?? undefined },
    (await publisher.disk.stat(saved)) === null ? {} : await readSwarm(publisher, saved)
  ]
  const first = <K extends keyof SwarmConfig>(key: K): SwarmConfig[K] =>
    layers.find((layer) => layer[key] !== undefined)?.[key]
  return {
    peers: first('peers'),
    bootstrap: first('bootstrap'),
    host: first('host'),
    port: first('port'),
    tcp: first('tcp'),
    advertise: first('advertise')
  }
}

/** Stores the defaults of later commands. Returns false if there is nothing to store. */
export async function saveSettings(
  publisher: PublisherContext,
  settings: SwarmConfig
): Promise<boolean> {
  const lines = Object.entries(settings).flatMap(([key, value]) =>
    value === undefined ? [] : [`${key} = ${JSON.stringify(value)}\n`]
  )
  if (lines.length === 0) return false
  await publisher.disk.makeFolder(publisher.paths.home, 0o700)
  await publisher.disk.writeDurable(settingsPath(publisher), fromText(`[swarm]\n${lines.join('')}`))
  return true
}

/** Defaults to the public DHT. `invite` is a file, needed once in a members-only network. */
export async function toNetworkOptions(
  publisher: PublisherContext,
  { peers = [], bootstrap = 'public', host, port, tcp }: SwarmConfig,
  invite: string | null
): Promise<PublisherNetworkOptions> {
  return {
    peers,
    bootstrap: parseBootstrap(bootstrap),
    host: host ?? null,
    port: port ?? null,
    ...(tcp !== undefined && { tcp }),
    identity: await loadIdentity(publisher, invite)
  }
}

/** Validates the settings, and returns where nodes can dial this machine, if anywhere. */
export function advertisedAddress(settings: SwarmConfig): HostPort | null {
  const { peers = [], bootstrap = 'public', host, port, advertise } = settings
  for (const peer of peers) parseAnyPeer(peer)
  parseBootstrap(bootstrap)
  const name = advertise ?? (host === '0.0.0.0' ? undefined : host)
  if (name === '' && port !== undefined) {
    throw new OtaError('USAGE', `${advertise === undefined ? '--host' : '--advertise'} is empty`, {
      hint: 'pass the name or IPv4 address at which nodes reach this machine, or leave the flag out'
    })
  }
  if (name !== undefined && port !== undefined) return parseHostPort(`${name}:${port}`)
  if (advertise === undefined) return null
  throw new OtaError('USAGE', '--advertise needs a fixed --port')
}

/** The addresses for an invite, or undefined if nodes need only the public DHT. */
export async function addressesForInvite(
  publisher: PublisherContext,
  settings: SwarmConfig
): Promise<InviteAddresses | undefined> {
  const { peers: others = [], bootstrap = 'public' } = settings
  const own = advertisedAddress(settings)
  const key = own && (await homeEndpoint(publisher, own.port)).keyPair.key
  const peers = [...new Set([...(own && key ? [formatPeer({ ...own, key })] : []), ...others])]
  if (bootstrap === 'public') return peers.length === 0 ? undefined : { peers, bootstrap: null }
  return { peers, bootstrap: bootstrap === 'none' ? [] : bootstrap.split(',') }
}

export function formatBootstrap(bootstrap: PublisherNetworkOptions['bootstrap']): string {
  return typeof bootstrap === 'string'
    ? bootstrap
    : bootstrap.map(({ host, port }) => `${host}:${port}`).join(',')
}

/**
 * Claims a slot from `--invite` once and reuses it: two keys in a slot invalidate both. A newer
 * invite replaces it.
 */
async function loadIdentity(
  publisher: PublisherContext,
  path: string | null
): Promise<Identity | null> {
  const { disk, random, clock, paths } = publisher
  const folder = `${paths.home}/member`
  if (path === null && (await disk.stat(`${folder}/membership`)) === null) return null
  const invite = path === null ? null : await readInvite(disk, path)
  const ports = { disk, random, nowMs: clock.wallMs() }
  const slot = invite && publisherSlot(invite.invite.slots, random.next())
  const identity = await openIdentity(ports, folder, { invite, slot })
  if (invite === null || identity.membership === null) return identity
  const own = decodeMembership(identity.membership).invite
  const { network, issuedMs, notAfterMs } = invite.invite
  const isNewer = equal(network, own.network) && issuedMs > own.issuedMs
  const isValid = findInviteError(invite) === null && (notAfterMs === 0 || ports.nowMs < notAfterMs)
  if (!isNewer || !isValid) return identity
  await disk.remove(`${folder}/membership`)
  return await openIdentity(ports, folder, { invite, slot })
}

/** Operators number their nodes' slots from 0, so a publisher draws from the upper half. */
export function publisherSlot(slots: number, draw: number): number {
  return slots - 1 - Math.floor((draw * slots) / 2)
}

/** Reads `[swarm]`. Unknown keys throw `CONFIG_INVALID`. */
async function readSwarm(publisher: PublisherContext, path: string): Promise<SwarmConfig> {
  const bytes = await publisher.disk.read(path, userFileBytesMax)
  if (bytes === null) throw new OtaError('CONFIG_INVALID', `file not found: ${path}`)
  const read = readToml(bytes)
  if ('reason' in read) {
    throw new OtaError('CONFIG_INVALID', `${path}, ${formatParseError(read)}`, { hint: read.hint })
  }
  const config = read.values
  const unknownKey = Object.keys(config).find((key) => key !== 'swarm')
  if (unknownKey !== undefined) throw invalid(path, unknownKey, 'is not a known setting')
  const swarm = config['swarm'] ?? {}
  if (typeof swarm !== 'object') throw invalid(path, 'swarm', 'must be a table')
  let found: SwarmConfig = {}
  for (const [key, value] of Object.entries(swarm)) {
    found = { ...found, ...swarmValue(path, key, value) }
  }
  return found
}

function swarmValue(path: string, key: string, value: unknown): SwarmConfig {
  const isStringList = Array.isArray(value) && value.every((item) => typeof item === 'string')
  if (key === 'peers' && isStringList) return { peers: value }
  if (key === 'bootstrap' && isStringList) return { bootstrap: value.join(',') }
  if (key === 'bootstrap' && typeof value === 'string') return { bootstrap: value }
  if (key === 'host' && typeof value === 'string') return { host: value }
  if (key === 'advertise' && typeof value === 'string') return { advertise: value }
  if (key === 'port' && typeof value === 'number' && value > 0 && value < 65_536) {
    return { port: value }
  }
  const form = swarmForms.get(key)
  if (form === undefined) throw invalid(path, `swarm.${key}`, 'is not a known setting')
  const got = typeof value === 'object' ? '' : `, got ${JSON.stringify(value).slice(0, 80)}`
  throw invalid(path, `swarm.${key}`, `must be ${form}${got}`)
}

const swarmForms = new Map([
  ['peers', 'a list such as ["HOST:PORT#KEY"]'],
  ['bootstrap', '"public", "none" or a list such as ["HOST:PORT"]'],
  ['host', 'an address in quotes'],
  ['advertise', 'a host name or address in quotes'],
  ['port', 'a number from 1 to 65535, without quotes']
])

function invalid(path: string, key: string, reason: string): OtaError {
  return new OtaError('CONFIG_INVALID', `${path}: ${key} ${reason}`)
}
