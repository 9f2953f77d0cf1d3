/** The updater's I/O on a real machine, including the start of a detached check. */
import type * as childProcess from 'node:child_process'
import {
  appendFileSync,
  fstatSync,
  readdirSync,
  renameSync,
  statSync,
  writeFileSync,
  writeSync
} from 'node:fs'
import { readlink, rename, symlink, unlink } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { uptime } from 'node:os'
import { dirname, isAbsolute, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { noop } from '../../core/base/noop.ts'
import type { Clock } from '../../core/base/ports.ts'
import { addonError } from '../../host/system/addons.ts'
import { realClock } from '../../host/system/clock.ts'
import { nullIfMissing } from '../../host/system/disk.ts'
import { advanceFileTimes } from '../../host/system/file-times.ts'
import { isElectron } from '../../host/system/packaged-host.ts'
import { bestEffort } from '../../host/system/system-errors.ts'
import type { ExitListener, ProcessEnd, UpdaterIo } from './io.ts'
import { watchStopSignals } from './stop-signals.ts'
import type { UpdaterOptions } from './types.ts'
import { uniqueName } from './unique-name.ts'

/**
 * Points `link` at `target`, for other programs; the updater never reads it. Windows gets a
 * junction, which needs no privilege but cannot be replaced atomically. Throws a system error if
 * links are unsupported or `link` is something else.
 */
export async function updateLink(link: string, target: string): Promise<void> {
  const absolute = (path: string): string => resolve(dirname(link), path)
  const existing = await nullIfMissing(readlink(link))
  if (existing !== null && absolute(existing) === absolute(target)) return
  const temporary = `${link}.tmp`
  await nullIfMissing(unlink(temporary))
  await symlink(target, temporary, 'junction')
  if (process.platform === 'win32' && existing !== null) await unlink(link)
  await rename(temporary, link)
  // An absolute target is the app's own installation.
  if (existing !== null && !isAbsolute(target))
    await advanceFileTimes(absolute(target), absolute(existing))
}

/** Carries the options to the detached process. Other users could read an invite in its arguments. */
export const optionsVariable = 'UPSWELL_UPDATER_OPTIONS'
/** Bounds a file that nothing empties while the program is offline. */
const appendedBytesMax = 1 << 20

/** The app may change its working folder later. Null if that has been removed. */
const startFolder = attemptCwd()

function attemptCwd(): string | null {
  try {
    return process.cwd()
  } catch {
    return null
  }
}

const idleClock = realClock()
const clock: Clock = {
  ...idleClock,
  after(delayMs, fn) {
    const timer = setTimeout(fn, Math.min(delayMs, 0x7fff_ffff))
    return () => clearTimeout(timer)
  }
}

export const realIo: UpdaterIo = {
  clock,
  idleClock,
  processName: uniqueName(),
  atExit: {
    list(path) {
      try {
        return readdirSync(path)
      } catch {
        return []
      }
    },
    rename: (from, to) => bestEffort(() => renameSync(from, to)),
    write(path, text) {
      let isWritten = false
      bestEffort(() => {
        writeFileSync(path, text, { mode: 0o600 })
        isWritten = true
      })
      return isWritten
    },
    append(path, text) {
      bestEffort(() => {
        const size = statSync(path, { throwIfNoEntry: false })?.size ?? 0
        if (size < appendedBytesMax) appendFileSync(path, text, { mode: 0o600 })
      })
    }
  },
  onExit,
  onInterrupt: watchStopSignals,
  bootedMs: () => Date.now() - uptime() * 1_000,
  link: updateLink,
  async openSession(deps) {
    // The network stack is slow to load, and most starts do not wait for it.
    const { Session } = await import('./session.ts').catch((cause: unknown) => {
      throw addonError(cause)
    })
    return await Session.open(deps)
  },
  updateDetached,
  // Loaded here, because most runs start no process.
  relaunch: async () => await (await import('./relaunch.ts')).relaunch(startFolder)
}

const exitListeners = new Map<string, ExitListener>()

function onExit(key: string, listener: ExitListener): void {
  if (exitListeners.size === 0) {
    let failure: Exclude<ProcessEnd, 'ok'> = 'error'
    // Unlike `uncaughtException`, this event does not change what the process does next.
    process.on('uncaughtExceptionMonitor', (error) => {
      const cause = isClosedOutput(error) ? 'closed-output' : 'crash'
      if (cause === 'crash' && onlyElectronHandles()) {
        for (const notify of exitListeners.values()) notify(cause)
      } else if (failure !== 'crash') failure = cause
    })
    process.on('exit', (code) => {
      const exitCode = Number(process.exitCode ?? code) >>> 0
      for (const notify of exitListeners.values())
        notify(exitCode === 0 ? 'ok' : failure, exitCode || undefined)
    })
  }
  exitListeners.set(key, listener)
}

/**
 * Electron has a listener that shows a dialog unless the app has a listener too. The broken app then
 * runs on, and may end in any way.
 */
function onlyElectronHandles(): boolean {
  const hasDialog = isElectron() && !process.env['ELECTRON_RUN_AS_NODE']
  return hasDialog && process.listenerCount('uncaughtException') === 1
}

/** Whether the reader of the program's output has left, as in `tool | head`. */
function isClosedOutput(error: unknown): boolean {
  const causes = error instanceof Error ? [error, error.cause] : []
  // The error does not name its stream, and an unhandled EPIPE of a connection is a crash.
  return causes.some(isEpipe) && [1, 2].some(mayBeClosed)
}

function isEpipe(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'EPIPE'
}

/** An empty write fails on a socket without a reader, but tells nothing about a pipe. */
function mayBeClosed(fd: number): boolean {
  try {
    writeSync(fd, '')
    return fstatSync(fd).isFIFO()
  } catch {
    return true
  }
}

function updateDetached(all: UpdaterOptions): void {
  const { signal: _signal, log: _log, intervalMs: _intervalMs, relaunch: _, ...options } = all
  // Loaded here, because most runs start no process.
  const { spawn } = createRequire(import.meta.url)('node:child_process') as typeof childProcess
  const script = fileURLToPath(new URL('./detached-main.js', import.meta.url))
  const env = { ...process.env, [optionsVariable]: JSON.stringify(options) }
  bestEffort(() => {
    const settings = {
      detached: true,
      stdio: 'ignore',
      windowsHide: true,
      cwd: options.folder
    } as const
    spawn(process.execPath, [script], { ...settings, env })
      .on('error', noop)
      .unref()
  })
}
