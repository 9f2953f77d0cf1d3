import { join, resolve } from 'node:path'
import {
  addressesOf,
  splitPeers,
  type InviteAddresses
} from '../../core/records/authority/invite-addresses.ts'
import type { LoadedConfig } from '../../host/config/read-config.ts'
import type { NodeConfig } from '../../host/config/schema.ts'
import { readMembership } from './key-backup.ts'
import { equal, fromText, toText } from '../../core/base/bytes.ts'
import { inviteDefaults } from '../../net/replica/invite-addresses.ts'
import type { Disk } from '../../core/base/ports.ts'
import type { InviteFile } from '../../core/records/signer-exchange.ts'
import { realDisk } from '../../host/system/disk.ts'
import * as json from '../../core/records/json-format.ts'
import { configuredInvite } from './open-identity.ts'
import { orNull } from '../../core/base/errors.ts'

/** TCP peers are stored apart, because an older daemon would not start with them. */
const format = json.object<InviteAddresses & { readonly tcpPeers?: readonly string[] | undefined }>(
  {
    peers: ['peers', json.array(json.string)],
    tcpPeers: ['tcpPeers', json.optional(json.array(json.string))],
    bootstrap: ['bootstrap', json.nullable(json.array(json.string))]
  }
)

/**
 * Adds the peers of the node's invite to its configuration, and the invite's DHT unless one is set.
 * With `save`, keeps a copy in the home, because the invite may be deleted after enrolment.
 */
export async function withInviteSettings(
  home: string,
  { config, origins }: LoadedConfig,
  { save }: { readonly save: boolean }
): Promise<NodeConfig> {
  const disk = realDisk()
  // `resolveNetwork` reports an unusable invite.
  const file = await configuredInvite(disk, home, config)
  if (file !== null && save) await saveInviteAddresses(disk, home, file)
  const addresses = (file && addressesOf(file.invite)) ?? (await readInviteAddresses(disk, home))
  if (addresses === null) return config
  const { peers, bootstrap, host } = inviteDefaults(addresses)
  const swarm = { ...config.swarm, peers: [...new Set([...config.swarm.peers, ...peers])] }
  if (bootstrap !== null && !origins.has('swarm.bootstrap')) {
    swarm.bootstrap = bootstrap.length === 0 ? 'none' : [...bootstrap]
    if (config.swarm.peers.length === 0) swarm.host ??= host
  }
  return { ...config, swarm }
}

/**
 * An enrolled node no longer needs its invite, so the configured path may now hold anything, such
 * as the invite of another app, or be closed to a seeder's user. Such a file is ignored unless this
 * command line names it.
 */
export async function withoutReplacedInvite(
  home: string,
  loaded: LoadedConfig
): Promise<LoadedConfig> {
  const { config, origins } = loaded
  if (config.invite === null || config.network === null) return loaded
  if (origins.get('invite') === 'flag') return loaded
  const disk = realDisk()
  const own = await readMembership(disk, home)
  if (own === null) return loaded
  // A file that is put back later can still replace a contested slot.
  const path = resolve(home, config.invite)
  if (await orNull(async () => (await disk.stat(path)) === null)) return loaded
  const file = await configuredInvite(disk, home, config)
  if (file !== null && equal(file.invite.network, own.certificate.network)) return loaded
  return { config: { ...config, invite: null }, origins }
}

/** Copies the addresses that an invite carries into the home. */
export async function saveInviteAddresses(
  disk: Disk,
  home: string,
  { invite }: InviteFile
): Promise<void> {
  const addresses = addressesOf(invite)
  if (addresses === null) return
  const { udp, tcp } = splitPeers(addresses.peers)
  const text = json.stringify(format, {
    ...addresses,
    peers: udp,
    tcpPeers: tcp.length > 0 ? tcp : undefined
  })
  if (text === (await storedText(disk, home))) return
  await disk.makeFolder(home, 0o711)
  await disk.makeFolder(join(home, 'daemon'), 0o700)
  await disk.writeDurable(addressesPath(home), fromText(text))
}

/** The addresses that were copied into the home, if any. */
export async function readInviteAddresses(
  disk: Disk,
  home: string
): Promise<InviteAddresses | null> {
  const stored = json.parseOr(format, await storedText(disk, home), () => null)
  return (
    stored && { peers: [...stored.peers, ...(stored.tcpPeers ?? [])], bootstrap: stored.bootstrap }
  )
}

async function storedText(disk: Disk, home: string): Promise<string> {
  const bytes = await orNull(() => disk.read(addressesPath(home)))
  return bytes === null ? '' : toText(bytes)
}

function addressesPath(home: string): string {
  return join(home, 'daemon', 'invite-addresses.json')
}
