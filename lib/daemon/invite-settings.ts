import { join, resolve } from 'node:path'
import { readInvite } from '../publish/read-invite.ts'
import { addressesOf, type InviteAddresses } from '../records/authority/invite-addresses.ts'
import type { LoadedConfig } from '../config/read-config.ts'
import type { NodeConfig } from '../config/schema.ts'
import { fromText, toText } from '../base/bytes.ts'
import { inviteDefaults } from '../replica/invite-addresses.ts'
import { isOtaError } from '../base/errors.ts'
import { realDisk } from '../host/system/disk.ts'
import * as json from '../records/json-format.ts'

const format = json.object<InviteAddresses>({
  peers: ['peers', json.array(json.string)],
  bootstrap: ['bootstrap', json.nullable(json.array(json.string))]
})

/**
 * Adds the peers of the node's invite to its configuration, and the invite's DHT unless one is set.
 * With `save`, keeps a copy in the home, because the invite may be deleted after enrolment.
 */
export async function withInviteSettings(
  home: string,
  { config, origins }: LoadedConfig,
  { save }: { readonly save: boolean }
): Promise<NodeConfig> {
  const addresses = await loadAddresses(home, config.invite, save)
  if (addresses === null) return config
  const { peers, bootstrap, host } = inviteDefaults(addresses)
  const swarm = { ...config.swarm, peers: [...new Set([...config.swarm.peers, ...peers])] }
  if (bootstrap !== null && !origins.has('swarm.bootstrap')) {
    swarm.bootstrap = bootstrap.length === 0 ? 'none' : [...bootstrap]
    if (config.swarm.peers.length === 0) swarm.host ??= host
  }
  return { ...config, swarm }
}

async function loadAddresses(
  home: string,
  invite: string | null,
  save: boolean
): Promise<InviteAddresses | null> {
  const disk = realDisk()
  const path = join(home, 'daemon', 'invite-addresses.json')
  const bytes = await disk.read(path).catch(ignoreOtaError)
  const stored = bytes === null ? '' : toText(bytes)
  // `resolveNetwork` reports an unusable invite.
  const file =
    invite === null ? null : await readInvite(disk, resolve(home, invite)).catch(ignoreOtaError)
  const addresses = file === null ? null : addressesOf(file.invite)
  if (addresses === null) return json.parseOr(format, stored, () => null)
  const text = json.stringify(format, addresses)
  if (save && text !== stored) {
    await disk.makeFolder(home, 0o711)
    await disk.makeFolder(join(home, 'daemon'), 0o700)
    await disk.writeDurable(path, fromText(text))
  }
  return addresses
}

function ignoreOtaError(error: unknown): null {
  if (isOtaError(error)) return null
  throw error
}
