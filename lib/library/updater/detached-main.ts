/** The process that looks for an update after a short-lived program has ended. */
import { ignoreDebugSignal } from '../../host/system/debug-signal.ts'
import { updateOnce } from './detached.ts'
import { openStore } from './open-store.ts'
import { optionsVariable, realIo } from './real-io.ts'
import type { UpdaterOptions } from './types.ts'

ignoreDebugSignal()
const options = JSON.parse(process.env[optionsVariable] ?? '') as UpdaterOptions
delete process.env[optionsVariable]
await updateOnce(realIo, openStore(options), options)
