/** Entry point of a shadow's jail. Everything in the jail exits with it. */
import { processIsolation } from './app-isolation.ts'
import { serveObserver } from './app-observer.ts'

serveObserver(processIsolation)
