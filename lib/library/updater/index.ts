/** The public API of `upswell/updater`. */
export { isOtaError, OtaError } from '../../core/base/errors.ts'
export type { BootstrapNodes } from '../../core/base/option-types.ts'
export { check, openUpdater } from './open.ts'
export { userFolder } from './options.ts'
export type {
  FailureCause,
  Incompatibility,
  Notices,
  ReleaseInfo,
  ReleaseNotes
} from '../subscribe/subscribe-types.ts'
export type {
  CheckOptions,
  CheckResult,
  NoticeEvent,
  UpdateOptions,
  Updater,
  UpdaterEvent,
  UpdaterOptions,
  Version
} from './types.ts'
