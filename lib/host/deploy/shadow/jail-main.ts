/** Entry point of a shadow's jail. Everything in the jail exits with it. */
import { ignoreDebugSignal } from '../../system/debug-signal.ts'
import { processIsolation } from './app-isolation.ts'
import { serveObserver } from './app-observer.ts'

ignoreDebugSignal()
serveObserver(processIsolation)
