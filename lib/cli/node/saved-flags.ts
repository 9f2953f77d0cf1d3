/** Saves the flags of `run --invite`, so that a plain `run` starts the same node. */
import { dirname, join } from 'node:path'
import { equal, fromText, toText } from '../../core/base/bytes.ts'
import { isOtaError, attempt } from '../../core/base/errors.ts'
import type { Disk, Log } from '../../core/base/ports.ts'
import { editToml } from '../../host/config/edit-toml.ts'
import { isTable, type ConfigLayer } from '../../host/config/layers.ts'
import { readConfig } from '../../host/config/read-config.ts'
import { readMembership } from '../../daemon/identity/key-backup.ts'
import { realDisk } from '../../host/system/disk.ts'
import { readHomeNetwork } from '../../net/offline/read-trust-state.ts'
import { joinOfInvite, readInvite } from '../../core/trust/z32-file.ts'
import { crc32 } from '../../core/records/crc.ts'
import { formatJoin } from '../../core/trust/join-string.ts'

interface Invocation {
  readonly flags: ConfigLayer
  /** The absolute path of the invite. Its content is never saved. */
  readonly invite: string
  readonly command: readonly string[] | null
}

/**
 * Writes the home's configuration. An unedited one from an earlier run is replaced, so that an
 * omitted flag has its default again. One that the operator wrote is only completed, and only if
 * it names no network. A node that cannot save still runs.
 */
export async function saveFlags(home: string, invocation: Invocation, log: Log): Promise<void> {
  const file = join(home, 'ota-node.toml')
  const error = await attempt(() => save(realDisk(), file, invocation))
  if (!isOtaError(error)) return
  log('config-not-saved', { text: `the flags were not saved in ${file}: ${error.message}` })
}

async function save(disk: Disk, file: string, { flags, invite, command }: Invocation) {
  const bytes = await disk.read(file)
  const text = bytes === null ? '' : toText(bytes)
  const isOwn = text === '' || text === withHeader(text.slice(text.indexOf('\n') + 1))
  const { config } = await readConfig({ file, named: false, env: {}, flags: {} })
  if (!isOwn && (config.network !== null || config.invite !== null)) return
  const isDeleted = (await disk.stat(invite)) === null
  const derived = isDeleted ? config.network : await joinString(disk, dirname(file), invite)
  if (derived === null) return
  const app = { ...(isTable(flags['app']) && flags['app']), command: command ?? undefined }
  const settings = { ...flags, network: flags['network'] ?? derived, app }
  const saved = isOwn ? withHeader(editToml('', settings, file)) : editToml(text, settings, file)
  await readConfig({ file, named: false, env: {}, flags: settings })
  if (saved !== text) await disk.writeDurable(file, fromText(saved))
}

/** Null if the home belongs to another network, which the daemon reports next. */
async function joinString(disk: Disk, home: string, invite: string): Promise<string | null> {
  const { network, checkpoint } = joinOfInvite(await readInvite(disk, invite))
  const member = await readMembership(disk, home)
  const own = (await readHomeNetwork(disk, home)) ?? member?.certificate.network ?? network
  return equal(own, network) ? formatJoin(network, checkpoint) : null
}

function withHeader(body: string): string {
  const sum = crc32(fromText(body))
  return `# Saved by ota-node run --invite, which replaces it until you edit it (${sum}).\n${body}`
}
