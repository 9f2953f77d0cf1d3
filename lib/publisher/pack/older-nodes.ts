/** Keeps a release from nodes that would fail it. */
import { withPlainOtaJson } from '../../core/artifact/plain-ota-json.ts'
import { socketLineBytesMax } from '../../core/base/limits.ts'
import { builds020 } from '../../core/base/package-version.ts'
import { isAtLeast } from '../../core/base/parse.ts'
import type { Disk } from '../../core/base/ports.ts'
import { textBytes } from '../../core/base/bytes.ts'
import { decodeSignedText } from '../../core/base/user-text.ts'
import { withCriticalAnalysisTerms } from '../../core/records/authority/analysis-extension.ts'
import { oneWaySince } from '../../core/records/authority/data-format.ts'
import { anyPlatform } from '../../core/records/authority/platforms.ts'
import type { Policy } from '../../core/records/authority/policy.ts'
import { groupSince } from '../../core/records/frames/group.ts'
import { isDataRelease } from '../../core/records/ota-json/data-release.ts'
import { commandsWithPlaceholders, envValues } from '../../core/records/ota-json/hook-commands.ts'
import {
  listenVariablesIn,
  listenVariablesSince
} from '../../core/records/ota-json/listen-variables.ts'
import { imagesSince, isImageRelease } from '../../core/records/ota-json/image-section.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import { isolationSince } from '../../core/records/image/isolation.ts'
import {
  formatWordsSince,
  hasFormatWord,
  isPlainEnv,
  needsNewerLauncher
} from '../../core/records/ota-json/commands.ts'
import { processHealthSince, processesSince } from '../../core/records/ota-json/process-section.ts'
import { stopTargetSince } from '../../core/records/ota-json/stop-target.ts'
import { probeKinds } from '../../core/records/ota-json/probes.ts'
import {
  metricCommands,
  metricCommandsSince,
  metricsSince
} from '../../core/records/ota-json/metrics-section.ts'
import { peerTestSince, verifySince } from '../../core/records/ota-json/service-sections.ts'
import { writableSince } from '../../core/records/ota-json/state-sections.ts'

interface Tree {
  readonly folder: string
  readonly platform: string
  readonly otaJson: OtaJson
}

/** A field of `ota.json` that older nodes reject or cannot run. */
interface NewerField {
  /** The first version that knows the field. */
  readonly version: string
  /** The field's path, or what it stands for. */
  readonly feature: string
  readonly isUsed: (ota: OtaJson) => boolean
}

/** The least that a node adds to the request that starts an app. */
const nodeVariablesBytes = 700

/** Of two fields of one version, the first is named. */
const newerFields: readonly NewerField[] = [
  {
    version: listenVariablesSince,
    feature: 'a placeholder for a listen address',
    isUsed: (ota) =>
      listenVariablesIn([...commandsWithPlaceholders(ota).flat(), ...envValues(ota)]).length > 0
  },
  { version: oneWaySince, feature: 'state.oneWay', isUsed: ({ state }) => 'oneWay' in state },
  {
    version: metricCommandsSince,
    feature: 'a reading from a command',
    isUsed: ({ metrics }) => metricCommands(metrics).length > 0
  },
  { version: writableSince, feature: 'writable', isUsed: ({ writable }) => writable !== undefined },
  { version: peerTestSince, feature: 'verify.peer', isUsed: (ota) => ota.peerTest !== undefined },
  {
    version: metricsSince,
    feature: 'metrics',
    isUsed: ({ metrics }) => metrics?.key !== undefined
  },
  {
    version: stopTargetSince,
    feature: 'stop.target',
    isUsed: (ota) => [ota, ...(ota.processes ?? [])].some(({ stop }) => stop.target !== undefined)
  },
  {
    version: stopTargetSince,
    feature: 'the timeout of a scheduled process',
    isUsed: ({ processes = [] }) => processes.some(({ timeoutMs }) => timeoutMs !== undefined)
  },
  {
    version: formatWordsSince,
    feature: '%{NAME} in a command',
    isUsed: (ota) => !isImageRelease(ota) && commandsWithPlaceholders(ota).some(hasFormatWord)
  },
  { version: verifySince, feature: 'verify', isUsed: ({ verify }) => verify !== undefined },
  {
    version: groupSince,
    feature: 'handover.maxUnavailable',
    isUsed: ({ handover }) => handover.maxUnavailable !== undefined
  },
  {
    version: processHealthSince,
    feature: 'health in processes',
    isUsed: ({ processes = [] }) => processes.some(({ health }) => health !== undefined)
  },
  { version: processesSince, feature: 'processes', isUsed: (ota) => 'processes' in ota },
  {
    version: '0.12.0',
    feature: 'a name in env that older nodes reserve',
    isUsed: ({ env, image, start }) =>
      image === undefined &&
      [...env.keys()].some(
        (name) => !isPlainEnv(name) || (start.length > 0 && needsNewerLauncher(name))
      )
  },
  {
    version: '0.12.0',
    feature: 'the size of env and start',
    isUsed: ({ env, start }) =>
      start.length > 0 &&
      JSON.stringify([start, Object.fromEntries(env)]).length >
        socketLineBytesMax - nodeVariablesBytes
  },
  {
    version: isolationSince,
    feature: 'image.isolated',
    isUsed: ({ image }) => image?.isolation !== undefined
  },
  {
    version: isolationSince,
    feature: 'health.timeout',
    isUsed: ({ health }) => 'timeoutMs' in health
  },
  {
    version: isolationSince,
    feature: 'a reserved or unusual name in env',
    isUsed: ({ env }) => ![...env.keys()].every(isPlainEnv)
  },
  { version: '0.8.0', feature: 'assets', isUsed: ({ assets }) => assets !== undefined },
  { version: imagesSince, feature: 'a container image', isUsed: isImageRelease },
  { version: '0.7.0', feature: 'activate', isUsed: ({ activate }) => activate !== undefined },
  {
    version: '0.5.0',
    feature: 'health.probe.headers',
    isUsed: ({ health: { probe } }) => probe.tag === 'http' && probe.headers !== undefined
  },
  {
    version: '0.5.0',
    feature: 'x-upswell-metrics.headers',
    isUsed: ({ metrics }) => metrics?.headers !== undefined
  },
  {
    version: '0.5.0',
    feature: 'handover.trustedProxies',
    isUsed: ({ handover }) => handover.trustedProxies !== undefined
  },
  { version: '0.5.0', feature: 'persist', isUsed: ({ persist }) => persist !== undefined },
  { version: '0.5.0', feature: 'release', isUsed: ({ release }) => release !== undefined }
]

/** The newest field that the file uses; null if nodes of every version know all its fields. */
export function newestField(ota: OtaJson): Omit<NewerField, 'isUsed'> | null {
  const { tag } = ota.health.probe
  const { since } = probeKinds[tag]
  const used = newerFields.filter(({ isUsed }) => isUsed(ota))
  let newest = since === null ? null : { version: since, feature: `health.probe.${tag}` }
  for (const { version, feature } of used) {
    if (newest === null || !isAtLeast(newest.version, version)) newest = { version, feature }
  }
  return newest
}

/** What the first build of 0.2.0 would reject in a tree after downloading it, or null. */
export async function secondBuildFeature(disk: Disk, tree: Tree): Promise<string | null> {
  const { folder, platform, otaJson } = tree
  if (otaJson.listen.some(({ proxyProtocol }) => proxyProtocol !== undefined))
    return 'proxyProtocol'
  // It finds no build in a release for every platform, and so downloads nothing.
  if (isDataRelease(otaJson) && platform !== anyPlatform) return `a data release for ${platform}`
  for (const name of otaJson.params.size === 0 ? ['ota.json'] : ['ota.json', 'params.json']) {
    const bytes = await withPlainOtaJson(disk, folder).read(`${folder}/${name}`)
    if (bytes !== null && textBytes(decodeSignedText(bytes)) !== bytes.byteLength)
      return `the encoding of ${name}`
  }
  return null
}

/**
 * Makes nodes older than any of `versions` hold the release. `requires.daemon` cannot separate the
 * builds of 0.2.0, but only the second one knows the critical form of the analysis extension.
 */
export function withOldestVersion(policy: Policy, versions: readonly string[]): Policy {
  const { requires } = policy.targeting
  const daemon = versions
    .filter((version) => version !== builds020.second)
    .reduce((newest, next) => (isAtLeast(newest, next) ? newest : next), requires.daemon)
  return {
    ...policy,
    targeting: { ...policy.targeting, requires: { ...requires, daemon } },
    ext: versions.includes(builds020.second) ? withCriticalAnalysisTerms(policy.ext) : policy.ext
  }
}
