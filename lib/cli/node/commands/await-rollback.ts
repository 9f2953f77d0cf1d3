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
  const startMs = performance.now()
  await watchRollback(from, {
    read: () => orNull(() => askDaemon<Progress>(context, '/status')),
    nowMs: () => performance.now(),
    async pause() {
      if (performance.now() - startMs >= quietMs)
        context.out.progress('waiting for the previous version', '')
      await sleep(pollMs)
    },
    limitMs: context.timeoutMs ?? defaultLimitMs
  })
}

/** Throws `TAKE_BACK_FAILED` if the rollback fails, and `APP_DOWN` if no app serves at the time limit. */
export async function watchRollback(from: string, watch: RollbackWatch): Promise<void> {
  const endMs = watch.nowMs() + watch.limitMs
  let failedMs = Infinity
  for (;;) {
    const status = await watch.read()
    // The rollback of a self-update replaces the daemon that was asked.
    if (status === null || (status.state !== 'back' && status.state !== 'stuck')) return
    const nowMs = watch.nowMs()
    if (status.state === 'stuck') failedMs = Math.min(failedMs, nowMs)
    const isStarting = status.app?.health === 'starting' && status.app.restarts === 0
    if (
      status.state === 'stuck' &&
      (nowMs >= endMs || (nowMs >= failedMs + retryMs && !isStarting))
    )
      throw rollbackFailure(from, status)
    if (nowMs >= endMs && status.app?.health === 'well') return
    if (nowMs >= endMs)
      throw new OtaError('APP_DOWN', 'the rollback goes on, and no app serves yet', {
        hint: 'see: ota-node status'
      })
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
