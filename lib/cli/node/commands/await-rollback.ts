/** Waits for the result of `ota-node rollback`, so that exit code 0 means that the previous version serves. */
import { setTimeout as sleep } from 'node:timers/promises'
import { orNull, OtaError } from '../../../core/base/errors.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import type { StatusView } from '../../../daemon/node/views/views.ts'
import type { CommandContext } from '../../shared/program.ts'
import { askDaemon } from '../paths.ts'

const pollMs = 250
/** A quick rollback prints only its result. */
const quietMs = 3 * SECOND
/** The node starts the previous version again, which helps if a lock or a port was not free yet. */
const retryMs = 10 * SECOND
/** A down migration can take long. The release's own timeouts end a start much sooner. */
const defaultLimitMs = 15 * MINUTE

type Progress = Pick<StatusView, 'state' | 'running' | 'app'>

interface RollbackWatch {
  readonly read: () => Promise<Progress | null>
  readonly nowMs: () => number
  readonly pause: () => Promise<unknown>
  readonly limitMs: number
}

/** `from` is the id of the rejected release. */
export async function awaitRollback(context: CommandContext, from: string): Promise<void> {
  // A hook must not wait for the node that waits for it. An older daemon does not report its hooks.
  if (context.terminal.env['OTA_OP'] !== undefined) return
  const startMs = performance.now()
  const hasEnded = await watchRollback(from, {
    read: () => orNull(() => askDaemon<Progress>(context, '/status')),
    nowMs: () => performance.now(),
    async pause() {
      if (performance.now() - startMs >= quietMs)
        context.out.progress('waiting for the previous version', '')
      await sleep(pollMs)
    },
    limitMs: context.timeoutMs ?? defaultLimitMs
  })
  if (!hasEnded) context.out.warnOnStderr('the rollback is still going on; see: ota-node status')
}

/** False if the rollback still goes on at the time limit. Throws `TAKE_BACK_FAILED` if it fails. */
export async function watchRollback(from: string, watch: RollbackWatch): Promise<boolean> {
  const endMs = watch.nowMs() + watch.limitMs
  let failedMs = Infinity
  for (;;) {
    const status = await watch.read()
    // The rollback of a self-update replaces the daemon that was asked.
    if (status === null || (status.state !== 'back' && status.state !== 'stuck')) return true
    const nowMs = watch.nowMs()
    if (status.state === 'stuck') failedMs = Math.min(failedMs, nowMs)
    const isStarting = status.app?.health === 'starting' && status.app.restarts === 0
    if (
      status.state === 'stuck' &&
      (nowMs >= endMs || (nowMs >= failedMs + retryMs && !isStarting))
    )
      throw rollbackFailure(from, status)
    if (nowMs >= endMs) return false
    await watch.pause()
  }
}

function rollbackFailure(from: string, { running }: Progress): OtaError {
  if (running?.release === from)
    return new OtaError('TAKE_BACK_FAILED', 'the rollback failed, and the version is unchanged', {
      hint: 'to see the failure, run: ota-node why'
    })
  return new OtaError('TAKE_BACK_FAILED', 'the previous version does not start, so no app serves', {
    hint: `the node keeps trying it; to start the rejected version again, run: ota-node apply ${from.slice(0, 8)} --now`
  })
}
