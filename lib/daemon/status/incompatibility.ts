import { isOtaError, orNull } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'
import { resolveParams } from '../../host/deploy/spec/params.ts'
import {
  checkEligibility,
  readOtaJson,
  type HostFacts,
  type LocalApp
} from '../../host/deploy/spec/runspec.ts'
import type { Home } from '../../host/deploy/home/home.ts'
import { runners } from '../../host/deploy/runners/registry.ts'

interface IncompatibilityDeps {
  readonly disk: Disk
  readonly home: Home
  readonly local: LocalApp
  readonly facts: HostFacts
}

/**
 * Explains why an unpacked release cannot run on this machine. Returns "" if its requirements,
 * parameters and state schema give no reason.
 */
export async function explainIncompatibility(
  release: string,
  { disk, home, local, facts }: IncompatibilityDeps
): Promise<string> {
  try {
    const ota = await readOtaJson(disk, home.tree(release))
    checkEligibility(ota, local, facts)
    await runners.accepting(ota).createSpec({ release, ota }, local, { disk, home })
    await resolveParams(disk, home, { release, ota })
    const pointer = await home.pointer()
    const { schema, from } = ota.state
    // A generation keeps its name when the app converts its own data.
    const running = pointer && (await orNull(() => readOtaJson(disk, home.tree(pointer.release))))
    const current = running?.state.schema ?? Number(pointer?.gen.split('-')[0])
    if (Number.isSafeInteger(current) && current !== schema && !from.includes(current)) {
      const sources = from.length === 0 ? 'none' : from.join(', ')
      return `its state schema ${schema} migrates from ${sources}, but this node has ${current}`
    }
    if (current !== schema && local.migrations === 'refuse') {
      return `it migrates from schema ${current} to ${schema}, but [policy] migrations is "refuse"`
    }
    return ''
  } catch (error) {
    if (isOtaError(error)) return error.message
    throw error
  }
}
