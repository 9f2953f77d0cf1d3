/** Entry point of a shadow's jail. Everything in the jail exits with it. */
import { processIsolation } from './app-isolation.ts'
import { serveObserver } from './serve-observer.ts'

serveObserver(processIsolation)
