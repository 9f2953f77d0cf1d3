import { isOtaError } from '../../../../core/base/errors.ts'
import type { Reason } from '../../../../core/cutover/failure-reasons.ts'
import {
  describeValidationFailure,
  modifiedByValidation
} from '../../../system/validation-failure.ts'
import type { RunnerContext } from '../../runner/runner.ts'
import { spawnOrder } from '../../spec/environment.ts'
import type { Installation } from '../../spec/installation.ts'
import { refuseActivate, type Refusal } from './activate-command.ts'
import { checkLinkIsFree } from './data-link.ts'
import { serviceSettingsOf } from './service-settings.ts'

/** Checks a new release before the switch. Records a failure, and returns its reason or null. */
export async function validateRelease(
  deps: RunnerContext,
  app: Installation,
  signal: AbortSignal
): Promise<Reason | null> {
  const { release } = app.spec
  deps.failures.clear(release)
  const refusal = await findRefusal(deps, app, signal)
  if (refusal === null || signal.aborted) return null
  const { reason, ...failure } = refusal
  deps.failures.record({ ...failure, release, source: 'install' })
  deps.log('release-refused', { release, reason, message: failure.message })
  return reason
}

async function findRefusal(
  deps: RunnerContext,
  { spec, gen, paths }: Installation,
  signal: AbortSignal
): Promise<Refusal | null> {
  const { disk, home, verify } = deps
  const service = serviceSettingsOf(spec)
  try {
    await checkLinkIsFree(disk, home.path)
  } catch (error) {
    if (!isOtaError(error)) throw error
    return { reason: 'denied', message: error.message }
  }
  const denial = service && refuseActivate(deps, service.activate)
  if (denial !== null || spec.validate === undefined) return denial
  const { cwd, env } = spawnOrder(spec, gen, paths)
  const timeMs = service?.validateMs ?? spec.startTimeoutMs
  const { end, output } = await home.commands.run(spec.validate, { cwd, env, timeMs, signal })
  const message = describeValidationFailure(end, timeMs)
  if (message !== null) {
    return { reason: 'validation', message, exitCode: end.exit, signal: end.signal, output }
  }
  const reason = await verify(spec.release)
  if (reason === null) return null
  return reason === 'tree-rule'
    ? { reason: 'validation', message: modifiedByValidation, output }
    : { reason, message: 'the files could not be read after the validation' }
}
