/** Finds out before a handover that the app could not be started with its command and variables. */
import { argumentBytes, environmentBytes } from '../../../core/base/command-limits.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { socketLineBytesMax } from '../../../core/base/limits.ts'
import { KIB } from '../../../core/base/units.ts'
import { needsNewerLauncher } from '../../../core/records/ota-json/commands.ts'
import { sentences } from '../../../core/records/released-sentences.ts'
import { commandViolation } from '../../sandbox/privileges/launcher-policy.ts'
import { spawnOrder } from './environment.ts'
import type { Installation } from './installation.ts'
import { selectedProcesses } from './processes.ts'

/** Three quarters of what Linux allows, because the variables can travel in base64. */
const startBytesMax = 1_480 * KIB
/** For the rest of a request to start the app. */
const requestOverhead = KIB
const olderVariablesMax = 256

/** Throws `CONFIG_INVALID` if the kernel or any launcher would refuse the start. */
export function checkStart({ spec, gen, paths }: Installation): void {
  const { argv, env } = spawnOrder(spec, gen, paths)
  const isLarge = environmentBytes(env) + argumentBytes(argv) > startBytesMax
  const problem = isLarge
    ? 'its variables are too large once their placeholders are filled in'
    : commandViolation(argv.length > 0 ? argv : ['none'], env)
  if (problem !== null) throw new OtaError('CONFIG_INVALID', `the app cannot start: ${problem}`)
}

/** Throws `HELD` for a start that a launcher before 0.12.0 would refuse or alter. */
export function checkOlderLauncher(app: Installation): void {
  const feature = newerFeature(app)
  if (feature !== null) refuseOlderLauncher(feature)
}

/** Throws `HELD` if a launcher before 0.20.0 would leave out the workers and scheduled jobs. */
export function checkWithoutProcesses({ spec }: Installation): void {
  if (selectedProcesses(spec).length > 0) refuseOlderLauncher('"processes"')
}

/** Throws `HELD` for a start with a setting that a launcher before 0.25.0 would ignore. */
export function checkWithoutStopSettings({ spec }: Installation): void {
  const processes = selectedProcesses(spec)
  if (spec.stopTarget === 'process' || processes.some(({ stopTarget }) => stopTarget === 'group'))
    refuseOlderLauncher('"stop.target"')
  if (processes.some(({ timeoutMs }) => timeoutMs !== undefined))
    refuseOlderLauncher('the "timeout" of a scheduled process')
}

function refuseOlderLauncher(feature: string): never {
  const text = `the running launcher is too old for ${feature}`
  throw new OtaError('HELD', `${text}: ${sentences.oldLauncher}`, {
    facts: { kind: 'old-launcher' }
  })
}

function newerFeature({ spec, gen, paths }: Installation): string | null {
  const order = spawnOrder(spec, gen, paths)
  const names = Object.keys(order.env)
  // A container may have any name.
  const refused = spec.runner === undefined ? names.find(needsNewerLauncher) : undefined
  if (refused !== undefined) return `the variable ${refused}`
  const literal = spec.literalEnv?.find((name) => order.env[name]?.includes('${PORT'))
  if (literal !== undefined && order.ports.length > 0) return `the literal value of ${literal}`
  if (names.length > olderVariablesMax) return `more than ${olderVariablesMax} variables`
  const length = JSON.stringify([order, spec.runnerSettings]).length + requestOverhead
  return length > socketLineBytesMax ? 'an environment of more than 63 KiB' : null
}
