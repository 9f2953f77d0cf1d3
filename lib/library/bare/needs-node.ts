import { OtaError } from '../../core/base/errors.ts'

/** The error for a feature that Bare lacks the means for. */
export function needsNode(feature: string): OtaError {
  return new OtaError('HOST_UNSUPPORTED', `${feature} needs Node.js, and does not work on Bare`)
}
