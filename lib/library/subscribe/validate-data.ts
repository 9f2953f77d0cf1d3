/**
 * Checks a downloaded release of data, such as configuration, with the `validate` command of its `ota.json`.
 */

import { join } from 'node:path'
import { verifyTree, type ExpectedTree } from '../../core/artifact/scan.ts'
import { isOtaError, OtaError } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'
import type { Disk } from '../../core/base/ports.ts'
import { runBounded } from '../../host/system/run-bounded.ts'
import {
  describeValidationFailure,
  modifiedByValidation
} from '../../host/system/validation-failure.ts'
import { decodeOtaJson } from '../../core/records/ota-json/decode.ts'
import { nodeProgram } from './node-program.ts'
import type { ReleaseInfo, SubscribeOptions } from './subscribe-types.ts'

interface DataValidation {
  readonly release: ReleaseInfo
  readonly artifact: ExpectedTree
  readonly signal?: AbortSignal | undefined
}

/**
 * Runs the `validate` command of the release in `tree`, if it has one. Throws `HEALTH_FAILED`,
 * `NOT_ELIGIBLE` for a release that relies on its `activate` command, or `HOST_UNSUPPORTED`.
 */
export async function validateData(
  disk: Disk,
  tree: string,
  { release, artifact, signal }: DataValidation,
  { runValidation, ignoreActivate }: Pick<SubscribeOptions, 'runValidation' | 'ignoreActivate'>
): Promise<void> {
  const bytes = await disk.read(join(tree, 'ota.json'))
  const ota = bytes === null ? null : decodeOtaJson(bytes)
  if (ota?.activate !== undefined && ignoreActivate !== true) {
    const text = `release "${escapeText(release.label)}" has an activate command, which only ota-node runs`
    throw new OtaError('NOT_ELIGIBLE', text, {
      hint: 'if this program reloads the service itself, pass ignoreActivate: true',
      facts: { release: release.id }
    })
  }
  if (ota?.validate === undefined || runValidation === false) return
  const { run, timeoutMs: timeMs } = ota.validate
  const inherited = Object.entries(process.env).flatMap(([name, value]) =>
    value === undefined ? [] : [[name, value] as const]
  )
  const env = {
    ...Object.fromEntries([...inherited, ...ota.env]),
    OTA_RELEASE: release.id,
    PYTHONDONTWRITEBYTECODE: '1',
    ...(run[0] === 'node' && { ELECTRON_RUN_AS_NODE: '1' })
  }
  const argv = run[0] === 'node' ? [await nodeProgram(), ...run.slice(1)] : run
  const bounds = { cwd: tree, env, timeMs, ...(signal && { signal }) }
  const { end, output } = await runBounded(argv, bounds)
  signal?.throwIfAborted()
  const problem =
    describeValidationFailure(end, timeMs) ??
    ((await isUnchanged(disk, tree, artifact)) ? null : modifiedByValidation)
  if (problem === null) return
  const lines = output.trimEnd().split(/\r?\n/).map(escapeText)
  const text = [`release "${escapeText(release.label)}": ${problem}`, ...lines].join('\n')
  throw new OtaError('HEALTH_FAILED', text.trimEnd(), { facts: { release: release.id } })
}

async function isUnchanged(disk: Disk, tree: string, artifact: ExpectedTree): Promise<boolean> {
  try {
    await verifyTree(disk, tree, artifact)
    return true
  } catch (error) {
    if (isOtaError(error, 'BAD_TREE') || isOtaError(error, 'HASH_MISMATCH')) return false
    throw error
  }
}
