/* oxlint-disable no-console -- Bare's hosts show the console, and may have no stderr */
/** Node's globals, as variables of the bundle, so that the app's own global object stays as it is. */
import bareProcess from 'node:process'
import aborting from 'bare-abort-controller'

export { performance } from 'node:perf_hooks'
export { TextEncoder } from 'node:util'
export { TextDecoder } from './text-decoder.ts'

export const { AbortController, AbortSignal } = aborting

type Listener = (value: unknown) => void

const monitors: Listener[] = []
const exitListeners: Listener[] = []

/**
 * Bare has no `uncaughtExceptionMonitor`, and aborts without `exit`. Any listener would keep the app
 * alive, so this one ends it as Bare does, unless the app has a listener too.
 */
function monitorFatal(event: 'uncaughtException' | 'unhandledRejection'): void {
  bareProcess.on(event as string, (error: unknown) => {
    for (const monitor of monitors) monitor(error)
    if (Bare.listenerCount(event) > 1 || bareProcess.listenerCount(event) > 1) return
    bareProcess.exitCode = 1
    for (const listener of exitListeners) listener(1)
    console.error('Uncaught', error)
    bareProcess.abort()
  })
}

declare const Bare: { listenerCount(event: string): number }

const additions: Readonly<Record<PropertyKey, unknown>> = {
  emitWarning(text: string, { code }: { readonly code: string }): void {
    console.error(`[${code}] Warning: ${text}`)
  },
  on(event: string, listener: Listener): void {
    if (event === 'exit') exitListeners.push(listener)
    if (event !== 'uncaughtExceptionMonitor') bareProcess.on(event, listener)
    else if (monitors.push(listener) === 1) {
      monitorFatal('uncaughtException')
      monitorFatal('unhandledRejection')
    }
  }
}

export const process = new Proxy(bareProcess, {
  get(target, name): unknown {
    const value: unknown = Object.hasOwn(additions, name)
      ? additions[name]
      : Reflect.get(target, name)
    return typeof value === 'function' ? value.bind(target) : value
  }
})
