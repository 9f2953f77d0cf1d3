/** Leaves a node with the keys of its own channel's variables, and no others. */
import { join } from 'node:path'
import { alloc, equal, toText } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { isAtLeast } from '../../core/base/parse.ts'
import { SerialQueue } from '../../core/base/queue.ts'
import { inBackground, type Closable } from '../../core/base/resource.ts'
import { limitToChannel } from '../../core/trust/private/channel-boxes.ts'
import { encodeSlotKeys } from '../../core/trust/private/key-tree.ts'
import { channelChanges } from '../../core/trust/state/variable-changes.ts'
import { hasSelfUpdate } from '../../host/config/app-settings.ts'
import { VariablesStore } from '../../host/deploy/home/variables-store.ts'
import { readSlotKeys, writeSlotKeys } from '../../net/replica/slot-keys.ts'
import type { DaemonContext } from '../context/context.ts'
import { saveKeyBackup } from '../identity/key-backup.ts'

/** Earlier versions cannot use keys that are limited to a channel. */
const limitedKeysSince = '0.35.0'

type Context = Pick<DaemonContext, 'authority' | 'config' | 'disk' | 'home' | 'identity' | 'log'>

/** A move to another invite arrives together with a new key record, and both write `daemon/keys`. */
export const keyWrites = new SerialQueue()

/**
 * Throws `CONFIG_INVALID` if the node is moving to a channel whose variables it cannot read, so that
 * its app does not lose its variables. A node that moved before the channel had any still starts.
 */
export async function checkChannelKeys(context: Context): Promise<void> {
  const { authority, config, identity, log } = context
  const keys = identity.keyring.slotKeys
  const { channel } = config
  if (keys === null || !('channel' in keys) || keys.channel === channel) return
  const text = `this node has joined for the channel ${keys.channel}, and needs its invite again to read the variables of ${channel}`
  const flags = `--channel ${channel}`
  const hint = `run "ota-node setup INVITE ${flags}", or without a service "ota-node run --invite INVITE ${flags}"`
  const hasVariables = channelChanges(authority.trustState, channel).changes.length > 0
  if (hasVariables && (await VariablesStore.open({ ...context, channel })).memory === null)
    throw new OtaError('CONFIG_INVALID', text, { hint })
  log('channel-keys-missing', { text: `${text}: ${hint}` })
}

/** Erases the other keys now, or when a key record first allows it. A failed write is repeated. */
export function limitChannelKeys(context: Context): Closable {
  const limit = (): void => void keyWrites.run(() => storeLimitedKeys(context)).catch(inBackground)
  const unsubscribe = context.authority.onChange(limit)
  limit()
  return {
    async close() {
      unsubscribe()
      await keyWrites.idle()
    }
  }
}

async function storeLimitedKeys(context: Context): Promise<void> {
  const { authority, config, disk, home, identity } = context
  if (await mayFallBack(context)) return
  const before = identity.keyring.slotKeys
  const keys = before && limitToChannel(authority.trustState, before, config.channel)
  if (keys === null) return
  const folder = join(home, 'daemon', 'keys')
  const stored = await readSlotKeys(disk, folder)
  // The node may just have got another slot.
  if (stored?.slot !== keys.slot || !equal(stored.invite, keys.invite)) return
  if (!equal(encodeSlotKeys(stored), encodeSlotKeys(keys))) await writeSlotKeys(disk, folder, keys)
  await saveKeyBackup(disk, home)
  identity.keyring.slotKeys = keys
}

/** Whether a failed self-update would return to a package that needs all keys. */
async function mayFallBack({ config, disk, home }: Context): Promise<boolean> {
  if (!hasSelfUpdate(config)) return false
  const packaged = toText((await disk.read(join(home, 'self', 'packaged'))) ?? alloc(0)).trim()
  return packaged !== '' && !isAtLeast(packaged, limitedKeysSince)
}
