/**
 * Checks a release's `requires` (system, architecture, versions) for a program that embeds the library, both
 * from the signed release before a download and from its `ota.json` afterwards.
 */

import { join } from 'node:path'
import { OtaError } from '../../core/base/errors.ts'
import { VERSION } from '../../core/base/package-version.ts'
import type { Disk } from '../../core/base/ports.ts'
import { decodeOtaJson } from '../../core/records/ota-json/decode.ts'
import { describeNeed, findUnmet } from '../../core/records/ota-json/requirements.ts'
import { defaultOperatorPolicy } from '../../core/rollout/eligibility/operator-conditions.ts'
import type { OperatorPolicy } from '../../core/rollout/state/input.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import { isBare } from '../../host/system/packaged-host.ts'
import { findIncompatibility, type Host } from './notices.ts'
import type { SubscriptionStateFile } from './state-file.ts'

const downloadedMax = 8

export function hostFacts(platform: string, installer: string | undefined): Host['facts'] {
  const [os = '', arch = process.arch] = platform.includes('-')
    ? platform.split('-')
    : [process.platform]
  // Bare may claim a version of Node.
  const node = isBare() ? undefined : process.versions.node
  return { platform: os, arch, node, daemon: VERSION, installer: installer ?? '' }
}

/**
 * Lists the releases that cannot run here. The texts are published, so they say nothing about this machine.
 */
export function operatorPolicyOf(admitted: readonly KnownRelease[], host: Host): OperatorPolicy {
  const unfit = admitted.flatMap((known) => {
    const unmet = findIncompatibility(known, host)
    if (unmet === undefined) return []
    const need = unmet.requirement === 'daemon' ? `Upswell ${unmet.needs}` : describeNeed(unmet)
    return [{ release: known.id, text: `needs ${need}` }]
  })
  return { ...defaultOperatorPolicy, unfit }
}

interface Download {
  readonly known: KnownRelease
  readonly host: Host
  readonly memory: SubscriptionStateFile
}

/** Throws `NOT_ELIGIBLE` if the `ota.json` in `tree` has an unmet requirement, and remembers that. */
export async function requireCompatible(
  disk: Disk,
  tree: string,
  { known, host, memory }: Download
): Promise<void> {
  const bytes = await disk.read(join(tree, 'ota.json'))
  const requires = bytes === null ? {} : decodeOtaJson(bytes).requires
  const unmet = findUnmet(requires, host.facts)
  if (unmet === null) return
  const release = toZ32(known.id)
  const earlier = Object.entries(memory.value.requirements ?? {}).slice(1 - downloadedMax)
  memory.set({ requirements: { ...Object.fromEntries(earlier), [release]: requires } })
  const text = `release ${release} needs ${describeNeed(unmet)}, this program has ${unmet.has || 'none'}`
  throw new OtaError('NOT_ELIGIBLE', text, { facts: { ...unmet } })
}
