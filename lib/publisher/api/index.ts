/** The public API of `upswell/publish`. */
// oxlint-disable-next-line import/no-unassigned-import
import '../../host/system/check-addons.ts'

export { isOtaError, OtaError } from '../../core/base/errors.ts'
export { createPublisher } from './publisher.ts'
export type * from './types.ts'
export type { BootstrapNodes } from '../../core/base/option-types.ts'
