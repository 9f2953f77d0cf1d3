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

interface Rollback {
  /** The id of the rejected release. */
  readonly from: string
  /** `--accept-loss` announces a restore of the data, without which the previous version may not start. */
  readonly acceptsLoss?: boolean
  /** The node knows that it will not start. */
  readonly needsRestore?: boolean
}

const warnings = {
  ongoing: 'the rollback is still going on; see: ota-node status',
  'awaits-restore':
    'the previous version does not start, so no app serves; if the rejected version has converted the data, stop the node and restore the data from a backup now; otherwise see: ota-node why'
}

export async function awaitRollback(context: CommandContext, rollback: Rollback): Promise<void> {
  // A hook must not wait for the node that waits for it. An older daemon does not report its hooks.
  if (context.terminal.env['OTA_OP'] !== undefined) return
  const startMs = performance.now()
  const result = await watchRollback(rollback, {
    read: () => orNull(() => askDaemon<Progress>(context, '/status')),
    nowMs: () => performance.now(),
    async pause() {
      if (performance.now() - startMs >= quietMs)
        context.out.progress('waiting for the previous version', '')
      await sleep(pollMs)
    },
    limitMs: context.timeoutMs ?? defaultLimitMs
  })
  if (result !== 'done') context.out.warnOnStderr(warnings[result])
}

/** `ongoing` is the result at the time limit. Throws `TAKE_BACK_FAILED` if the rollback fails. */
export async function watchRollback(
  { from, acceptsLoss = false, needsRestore = false }: Rollback,
  watch: RollbackWatch
): Promise<'done' | keyof typeof warnings> {
  const endMs = watch.nowMs() + watch.limitMs
  let failedMs = Infinity
  for (;;) {
    const status = await watch.read()
    // The rollback of a self-update replaces the daemon that was asked.
    if (status === null || (status.state !== 'back' && status.state !== 'stuck')) return 'done'
    const isSwitched = status.running?.release !== from
    const isRejectedGone = status.state === 'stuck' || (status.app?.pid ?? null) === null
    // On converted data, the previous version may hang for all of its start timeout.
    if (needsRestore && isSwitched && isRejectedGone) return 'done'
    const nowMs = watch.nowMs()
    if (status.state === 'stuck') failedMs = Math.min(failedMs, nowMs)
    const isStarting = status.app?.health === 'starting' && status.app.restarts === 0
    if (
      status.state === 'stuck' &&
      (nowMs >= endMs || (nowMs >= failedMs + retryMs && !isStarting))
    ) {
      if (acceptsLoss && isSwitched) return 'awaits-restore'
      throw rollbackFailure(from, status)
    }
    if (nowMs >= endMs) return 'ongoing'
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
