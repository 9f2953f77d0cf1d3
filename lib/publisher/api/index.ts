/** The public API of `upswell/publish`. */
export { isOtaError, OtaError } from '../../core/base/errors.ts'
export { createPublisher } from './publisher.ts'
export type * from './types.ts'
