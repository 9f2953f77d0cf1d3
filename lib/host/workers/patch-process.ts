import { errorStack, isOtaError } from '../../base/errors.ts'
import type { PackStep } from '../../artifact/patch/pack-patches.ts'
import type { PatchProcessMessage, PatchJob } from './patch-messages.ts'
import { runPatchJob } from './patch-job.ts'

/** Minimum interval between progress messages. */
const STEP_MS = 200

/**
 * Entry point of the patch process. Suffix arrays and brotli use a core and much memory for
 * minutes; killing the process frees both at once.
 */
process.once('message', (job: PatchJob) => {
  runPatchJob(job, progressReporter())
    .then((result) => send({ tag: 'made', made: result }))
    .catch((error: unknown) => send(failure(error)))
})
// Exit with the parent.
process.once('disconnect', () => process.exit())
// Ctrl-C reaches both processes; the parent handles it.
process.on('SIGINT', () => undefined)
send({ tag: 'ready' })

function progressReporter(): (step: PackStep) => void {
  let sentMs = 0
  return (step) => {
    // Free the previous window's arrays.
    globalThis.gc?.()
    const nowMs = performance.now()
    if (nowMs - sentMs < STEP_MS && step.done > 0) return
    sentMs = nowMs
    send({ tag: 'step', step })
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
