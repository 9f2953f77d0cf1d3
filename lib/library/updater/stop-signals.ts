/** Hears the signals that tell a process to stop, and leaves their effect to the app. */
import { readFileSync } from 'node:fs'
import { constants } from 'node:os'
import { isBare } from '../../host/system/packaged-host.ts'

type Signal = NodeJS.Signals

const stopSignals = ['SIGINT', 'SIGTERM', ...(process.platform === 'win32' ? [] : ['SIGHUP'])]
/** Tells the listeners of other copies of the library from those of the app. */
const mark = Symbol.for('upswell.stop-signals')
const watchers = new Set<{ readonly listener: () => void; readonly always: boolean }>()
let isInstalled = false
let isChanging = false

/**
 * Any listener keeps a signal from ending a busy program at once. So unless `always` is set, this
 * listens only for the signals that the app handles too. Returns a function that ends the watch.
 */
export function watchStopSignals(listener: () => void, always: boolean): () => void {
  const watcher = { listener, always }
  watchers.add(watcher)
  if (!isInstalled) {
    isInstalled = true
    process.on('newListener', (name: string) => {
      if (!isChanging && stopSignals.includes(name)) queueMicrotask(update)
    })
    process.on('removeListener', (name: string) => {
      if (!isChanging && stopSignals.includes(name)) updateSignal(name as Signal)
    })
  }
  update()
  return () => {
    // A signal that has arrived would be lost with the listener, so the event loop polls once more.
    if (watchers.delete(watcher)) setImmediate(() => setImmediate(update))
  }
}

/** Runs first and removes itself, since some handlers act only if there is no other. */
const onSignal = Object.assign(
  (signal: Signal, signalNumber?: number): void => {
    // `process.emit('SIGINT')` only calls the app's own handlers.
    if (signalNumber === undefined) return
    setListener(signal, false)
    for (const { listener } of Array.from(watchers)) listener()
    if (process.listenerCount(signal) === 0) process.kill(process.pid, signal)
  },
  { [mark]: true }
)

function update(): void {
  for (const signal of stopSignals) updateSignal(signal as Signal)
}

function updateSignal(signal: Signal): void {
  const all = process.listeners(signal)
  const [own, app] = [all.indexOf(onSignal), all.findIndex((other) => !(mark in other))]
  const isWanted = [...watchers].some(
    ({ always }) => app >= 0 || (always && (own >= 0 || !isIgnored(signal)))
  )
  const isFirst = own >= 0 && (app < 0 || own < app)
  if (isWanted ? !isFirst : own >= 0) setListener(signal, isWanted)
}

/**
 * Whether the process may have been told to ignore a signal, as by `nohup`. A listener would end that
 * for good, since libuv restores only the default action. Node has ended it at its own start.
 */
function isIgnored(signal: Signal): boolean {
  if (!isBare()) return false
  try {
    const [, mask] = /^SigIgn:\s*(\w+)/m.exec(readFileSync('/proc/self/status', 'utf8')) ?? []
    return ((BigInt(`0x${mask}`) >> BigInt(constants.signals[signal] - 1)) & 1n) === 1n
  } catch {
    // Only Linux tells.
    return signal === 'SIGHUP'
  }
}

function setListener(signal: Signal, isWanted: boolean): void {
  isChanging = true
  process.off(signal, onSignal)
  if (isWanted) process.prependListener(signal, onSignal)
  isChanging = false
}
