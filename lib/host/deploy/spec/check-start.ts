/** Finds out before a handover that the app could not be started with its command and variables. */
import { argumentBytes, environmentBytes } from '../../../core/base/command-limits.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { KIB } from '../../../core/base/units.ts'
import { commandViolation } from '../../sandbox/privileges/launcher-policy.ts'
import { spawnOrder } from './environment.ts'
import type { Installation } from './installation.ts'

/** Three quarters of what Linux allows, because the variables can travel in base64. */
const startBytesMax = 1_480 * KIB

/** Throws `CONFIG_INVALID` if the kernel or any launcher would refuse the start. */
export function checkStart({ spec, gen, paths }: Installation): void {
  const { argv, env } = spawnOrder(spec, gen, paths)
  const isLarge = environmentBytes(env) + argumentBytes(argv) > startBytesMax
  const problem = isLarge
    ? 'its variables are too large once their placeholders are filled in'
    : commandViolation(argv.length > 0 ? argv : ['none'], env)
  if (problem !== null) throw new OtaError('CONFIG_INVALID', `the app cannot start: ${problem}`)
}
