/**
 * Entry point of a process that encodes one window of a patch. Diffing and brotli use a core and
 * much memory, with the best compression for minutes; killing the process frees both at once.
 */
import { encodeWindow, type WindowJob } from '../../core/artifact/patch/encode-window.ts'
import { withPlainOtaJson } from '../../core/artifact/plain-ota-json.ts'
import { errorStack, isOtaError } from '../../core/base/errors.ts'
import { blockingDisk } from '../system/blocking-disk.ts'
import { ignoreDebugSignal } from '../system/debug-signal.ts'
import type { PatchProcessMessage } from './patch-messages.ts'

/** Minimum interval between progress messages. */
const PROGRESS_MS = 200

process.once('message', (job: WindowJob) => {
  encodeWindow(withPlainOtaJson(blockingDisk(), job.target.folder), job, progressReporter())
    .then((streams) => send({ tag: 'made', streams }))
    .catch((error: unknown) => send(failure(error)))
})
// Exit with the parent.
process.once('disconnect', () => process.exit())
// Ctrl-C reaches both processes; the parent handles it.
process.on('SIGINT', () => undefined)
ignoreDebugSignal()
send({ tag: 'ready' })

function progressReporter(): (share: number) => void {
  let sentMs = 0
  return (share) => {
    if (performance.now() - sentMs < PROGRESS_MS) return
    sentMs = performance.now()
    send({ tag: 'progress', share })
  }
}

function failure(error: unknown): PatchProcessMessage {
  if (isOtaError(error)) return { tag: 'failed', code: error.code, message: error.message }
  const message = errorStack(error)
  return { tag: 'failed', code: 'INTERNAL', message }
}

function send(message: PatchProcessMessage): void {
  process.send?.(message)
}
