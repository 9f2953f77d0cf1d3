/** What `upswell` and `upswell/updater` export on Bare. README.md says how the bundle is made. */
import { needsNode } from './needs-node.ts'

export { EXIT } from '../../core/base/error-codes.ts'
export { isOtaError, OtaError } from '../../core/base/errors.ts'
export { subscribe } from '../subscribe/subscribe.ts'
export { check, openUpdater, userFolder } from '../updater/index.ts'

export function connect(): never {
  throw needsNode('connect')
}
