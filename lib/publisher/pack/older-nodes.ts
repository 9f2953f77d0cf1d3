/** Keeps a release from nodes that would refuse its `ota.json`, and so report it as failed. */
import { needsUpswell } from '../../core/base/package-version.ts'
import { isAtLeast } from '../../core/base/parse.ts'
import type { Policy } from '../../core/records/authority/policy.ts'
import { isDataRelease } from '../../core/records/ota-json/data-release.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'

/** A packed tree has the key under a name that older nodes ignore, but a source has it as its author wrote it. */
export const olderBuildersWarning = `${needsUpswell('building a source with handover.sharedFolders', '0.35.0')}; older nodes that build it keep their release`

/** The first version that knows every other field. */
const commonFieldsVersion = '0.32.0'

/**
 * The version that nodes need for the file, if any. A release that upgrades Upswell itself must reach
 * every version: that of a daemon, and that of a program with the library, which has no command.
 */
export function leastVersion(ota: OtaJson): string | undefined {
  const hasCommand = !isDataRelease(ota) || ota.activate !== undefined
  const isDaemon = ota.start.some((word) => word.split('/').at(-1) === 'ota-node.js')
  const isImplied = hasCommand && !isDaemon && ota.requires.daemon === ''
  return ota.newestField?.version ?? (isImplied ? commonFieldsVersion : undefined)
}

/** Makes nodes older than any of `versions` hold the release. */
export function withOldestVersion(policy: Policy, versions: readonly string[]): Policy {
  const { requires } = policy.targeting
  // Packs of earlier versions name a build of 0.2.0, which `requires.daemon` cannot.
  const daemon = versions
    .filter((version) => isAtLeast(version, version))
    .reduce((newest, next) => (isAtLeast(newest, next) ? newest : next), requires.daemon)
  return { ...policy, targeting: { ...policy.targeting, requires: { ...requires, daemon } } }
}
