import { OtaError } from '../../base/errors.ts'
import { formatParseError } from '../../base/user-text.ts'
import { parseHostPort } from '../../gossip/discovery/peer-address.ts'
import type { PublisherContext } from '../../publish/context.ts'
import { openIdentity, type Identity } from '../../replica/identity.ts'
import type { CommandContext } from '../shared/program.ts'
import { readToml } from '../../config/toml.ts'
import { readInvite } from '../../publish/read-invite.ts'
import { absolute } from './io.ts'
import type { PublisherNetworkOptions } from '../../publish/network/publisher-peer.ts'

/** Reads network options from flags, then `[swarm]` in `--config`. Defaults to the public DHT. */
export async function readNetworkOptions(
  context: CommandContext,
  publisher: PublisherContext
): Promise<PublisherNetworkOptions> {
  const { flags } = context
  const file = context.config === null ? {} : await readSwarm(publisher, context.config)
  const peers = flags.list('peers').flatMap((list) => list.split(','))
  return {
    peers: peers.length > 0 ? peers : (file.peers ?? []),
    bootstrap: parseBootstrap(flags.text('bootstrap') ?? file.bootstrap ?? 'public'),
    host: flags.text('host') ?? file.host ?? null,
    port: flags.count('port', 1, 65_535) ?? file.port ?? null,
    identity: await loadIdentity(context, publisher)
  }
}

/** Claims a slot from `--invite` once and reuses it: two keys in a slot invalidate both (S103). */
async function loadIdentity(
  { flags }: CommandContext,
  publisher: PublisherContext
): Promise<Identity | null> {
  const { disk, random, clock, paths } = publisher
  const folder = `${paths.home}/member`
  const path = flags.text('invite')
  if (path === null && (await disk.stat(`${folder}/membership`)) === null) return null
  const invite = path === null ? null : await readInvite(disk, absolute(path))
  const ports = { disk, random, nowMs: clock.wallMs() }
  return await openIdentity(ports, folder, { invite, slot: null })
}

interface SwarmConfig {
  readonly peers?: readonly string[]
  readonly bootstrap?: string
  readonly host?: string
  readonly port?: number
}

function parseBootstrap(text: string): PublisherNetworkOptions['bootstrap'] {
  if (text === 'public' || text === 'none') return text
  return text.split(',').map(parseHostPort)
}

/** Reads peers, bootstrap, host and port from `[swarm]`. Other keys throw `CONFIG_INVALID`. */
async function readSwarm(publisher: PublisherContext, path: string): Promise<SwarmConfig> {
  const bytes = await publisher.disk.read(path)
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
  if (key === 'port' && typeof value === 'number' && value > 0 && value < 65_536) {
    return { port: value }
  }
  const known = ['peers', 'bootstrap', 'host', 'port'].includes(key)
  throw invalid(path, `swarm.${key}`, known ? 'has an invalid value' : 'is not a known setting')
}

function invalid(path: string, key: string, reason: string): OtaError {
  return new OtaError('CONFIG_INVALID', `${path}: ${key} ${reason}`)
}
