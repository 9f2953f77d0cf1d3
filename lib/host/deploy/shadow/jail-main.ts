/**
 * Entry point of the sandbox (jail) in which a new version is test-started. It starts and watches the app,
 * and everything in the jail exits with it.
 */
import { ignoreDebugSignal } from '../../system/debug-signal.ts'
import { processIsolation } from './app-isolation.ts'
import { serveObserver } from './app-observer.ts'

ignoreDebugSignal()
serveObserver(processIsolation)
