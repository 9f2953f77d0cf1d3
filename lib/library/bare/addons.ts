/** Stands in for `host/system/addons.ts`, whose shortcut to the addon's file is Node's. */
import native from 'fs-native-extensions'
import type { LockAddon } from '../../host/system/addons.ts'

export { addonError } from '../../host/system/addons.ts'

export function loadLockAddon(): LockAddon {
  return {
    tryLock(fd, _offset, _length, exclusive) {
      if (native.tryLock(fd, { shared: !exclusive })) return
      throw Object.assign(new Error('the file is locked'), { code: 'EAGAIN' })
    }
  }
}
