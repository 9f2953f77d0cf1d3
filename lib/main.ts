/** `upswell` on Node. */
import { warnOfCrashingAddon } from './host/system/crashing-addon.ts'

export * from './index.ts'

warnOfCrashingAddon()
