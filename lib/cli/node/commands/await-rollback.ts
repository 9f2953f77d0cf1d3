/** Waits for the result of `ota-node rollback`, so that exit code 0 means that the previous version serves. */
import { setTimeout as sleep } from 'node:timers/promises'
import { orNull, OtaError } from '../../../core/base/errors.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import type { StatusView } from '../../../daemon/node/views/views.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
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
  readonly isHookRunning?: boolean
}

const failures = {
  ongoing: {
    code: 'TIMEOUT',
    message: 'the rollback has not finished, and goes on without this command',
    hint: 'to follow it, run: ota-node status'
  },
  'after-hook': {
    code: 'TIMEOUT',
    message: 'the rollback begins once the running hook has ended',
    hint: 'to follow it, run: ota-node status'
  },
  'awaits-restore': {
    code: 'APP_DOWN',
    message: 'the previous version does not start, so no app serves',
    hint: 'if the rejected version has converted the data, stop the node and restore the data from a backup now; otherwise see: ota-node why'
  }
} as const

/** Returns the failure to exit with, or null once the previous version serves. */
export async function awaitRollback(
  context: CommandContext,
  rollback: Rollback
): Promise<CommandResult | null> {
  // A hook must not wait for the node that waits for it.
  if (context.terminal.env['OTA_OP'] !== undefined) return null
  // The hook may have called this command through a program that clears the environment.
  if (rollback.isHookRunning === true) return failures['after-hook']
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
  return result === 'done' ? null : failures[result]
}

/** `ongoing` is the result at the time limit. Throws `TAKE_BACK_FAILED` if the rollback fails. */
export async function watchRollback(
  { from, acceptsLoss = false, needsRestore = false }: Rollback,
  watch: RollbackWatch
): Promise<'done' | 'ongoing' | 'awaits-restore'> {
  const endMs = watch.nowMs() + watch.limitMs
  let failedMs = Infinity
  for (; ; await watch.pause()) {
    const status = await watch.read()
    const nowMs = watch.nowMs()
    // The daemon may have crashed, or the rollback of a self-update is replacing it.
    if (status === null && nowMs < endMs) continue
    if (status === null) return 'ongoing'
    if (status.state !== 'back' && status.state !== 'stuck') return 'done'
    const isSwitched = status.running?.release !== from
    const isRejectedGone = status.state === 'stuck' || (status.app?.pid ?? null) === null
    // On converted data, the previous version may hang for all of its start timeout.
    if (needsRestore && isSwitched && isRejectedGone) return 'awaits-restore'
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
