/** `upswell/updater` on Node. An updater that cannot go online must still start the app. */
import { warnOfCrashingAddon } from '../../host/system/crashing-addon.ts'

export * from './index.ts'

warnOfCrashingAddon()
