/* oxlint-disable no-console -- Bare's hosts show the console, and may have no stderr */
/** Node's globals, as variables of the bundle, so that the app's own global object stays as it is. */
import bareProcess from 'node:process'
import aborting from 'bare-abort-controller'
import Signal from 'bare-signals'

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

/** The handles that have received a signal in this turn of the event loop; null until they are counted. */
let receivers: number | null = null

/** An app may use `bare-signals` itself, where `process` cannot count it among the listeners. */
function countReceivers(): void {
  if (receivers !== null) return
  receivers = 0
  const prototype = Signal.prototype as { emit: (...args: unknown[]) => boolean }
  const { emit } = prototype
  prototype.emit = function (...args) {
    if (args[0] === 'signal') {
      receivers = (receivers ?? 0) + 1
      setTimeout(() => (receivers = 0), 10).unref()
    }
    return emit.apply(this, args)
  }
}

declare const Bare: { listenerCount(event: string): number }

const additions: Readonly<Record<PropertyKey, unknown>> = {
  emitWarning(text: string, { code }: { readonly code: string }): void {
    console.error(`[${code}] Warning: ${text}`)
  },
  prependListener(signal: NodeJS.Signals, listener: Listener): void {
    countReceivers()
    bareProcess.prependListener(signal, listener)
  },
  /** The updater raises a signal again if it was the only one to receive it. */
  kill(pid: number, signal: NodeJS.Signals): void {
    if (pid !== bareProcess.pid) bareProcess.kill(pid, signal)
    else setImmediate(() => (receivers ?? 0) > 1 || bareProcess.kill(pid, signal))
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
