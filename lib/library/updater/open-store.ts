import { noop } from '../../core/base/noop.ts'
import { loadLockAddon } from '../../host/system/addons.ts'
import { realDisk } from '../../host/system/disk.ts'
import { parseJoin } from '../../core/trust/join-string.ts'
import { fromZ32, toZ32 } from '../../core/trust/z32.ts'
import { checkOptions } from './options.ts'
import { VersionStore } from './version-store.ts'
import type { UpdaterOptions } from './types.ts'

/** Checks the options and the runtime. It does not touch the folder yet. */
export function openStore(options: UpdaterOptions): VersionStore {
  checkOptions(options)
  loadLockAddon()
  if (options.running !== undefined) fromZ32(options.running)
  const network = toZ32(parseJoin(options.network).network)
  return new VersionStore(realDisk(), options.log ?? noop, options.folder, network)
}
