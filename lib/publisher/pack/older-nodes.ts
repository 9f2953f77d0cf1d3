/** Keeps a release from nodes that would fail it. */
import { socketLineBytesMax } from '../../core/base/limits.ts'
import { isAtLeast } from '../../core/base/parse.ts'
import { oneWaySince } from '../../core/records/authority/data-format.ts'
import type { Policy } from '../../core/records/authority/policy.ts'
import { groupSince } from '../../core/records/frames/group.ts'
import { commandsWithPlaceholders, envValues } from '../../core/records/ota-json/hook-commands.ts'
import { listenVariablesIn } from '../../core/records/ota-json/listen-variables.ts'
import { isImageRelease } from '../../core/records/ota-json/image-section.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import {
  hasFormatWord,
  isPlainEnv,
  needsNewerLauncher
} from '../../core/records/ota-json/commands.ts'
import { probeKinds } from '../../core/records/ota-json/probes.ts'
import { metricCommands } from '../../core/records/ota-json/metrics-section.ts'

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
    version: '0.32.0',
    feature: 'a placeholder for a listen address',
    isUsed: (ota) =>
      listenVariablesIn([...commandsWithPlaceholders(ota).flat(), ...envValues(ota)]).length > 0
  },
  { version: oneWaySince, feature: 'state.oneWay', isUsed: ({ state }) => 'oneWay' in state },
  {
    version: '0.31.0',
    feature: 'a reading from a command',
    isUsed: ({ metrics }) => metricCommands(metrics).length > 0
  },
  { version: '0.30.0', feature: 'writable', isUsed: ({ writable }) => writable !== undefined },
  { version: '0.30.0', feature: 'verify.peer', isUsed: (ota) => ota.peerTest !== undefined },
  {
    version: '0.30.0',
    feature: 'metrics',
    isUsed: ({ metrics }) => metrics?.key !== undefined
  },
  {
    version: '0.25.0',
    feature: 'stop.target',
    isUsed: (ota) => [ota, ...(ota.processes ?? [])].some(({ stop }) => stop.target !== undefined)
  },
  {
    version: '0.25.0',
    feature: 'the timeout of a scheduled process',
    isUsed: ({ processes = [] }) => processes.some(({ timeoutMs }) => timeoutMs !== undefined)
  },
  {
    version: '0.25.0',
    feature: '%{NAME} in a command',
    isUsed: (ota) => !isImageRelease(ota) && commandsWithPlaceholders(ota).some(hasFormatWord)
  },
  { version: '0.22.0', feature: 'verify', isUsed: ({ verify }) => verify !== undefined },
  {
    version: groupSince,
    feature: 'handover.maxUnavailable',
    isUsed: ({ handover }) => handover.maxUnavailable !== undefined
  },
  {
    version: '0.23.0',
    feature: 'health in processes',
    isUsed: ({ processes = [] }) => processes.some(({ health }) => health !== undefined)
  },
  { version: '0.20.0', feature: 'processes', isUsed: (ota) => 'processes' in ota },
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
    version: '0.10.0',
    feature: 'image.isolated',
    isUsed: ({ image }) => image?.isolation !== undefined
  },
  {
    version: '0.10.0',
    feature: 'health.timeout',
    isUsed: ({ health }) => 'timeoutMs' in health
  },
  {
    version: '0.10.0',
    feature: 'a reserved or unusual name in env',
    isUsed: ({ env }) => ![...env.keys()].every(isPlainEnv)
  },
  { version: '0.8.0', feature: 'assets', isUsed: ({ assets }) => assets !== undefined },
  { version: '0.7.0', feature: 'a container image', isUsed: isImageRelease },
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
  { version: '0.5.0', feature: 'release', isUsed: ({ release }) => release !== undefined },
  {
    version: '0.3.0',
    feature: 'proxyProtocol',
    isUsed: ({ listen }) => listen.some((one) => one.proxyProtocol !== undefined)
  }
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

/** Makes nodes older than any of `versions` hold the release. */
export function withOldestVersion(policy: Policy, versions: readonly string[]): Policy {
  const { requires } = policy.targeting
  // Packs of earlier versions name a build of 0.2.0, which `requires.daemon` cannot.
  const daemon = versions
    .filter((version) => isAtLeast(version, version))
    .reduce((newest, next) => (isAtLeast(newest, next) ? newest : next), requires.daemon)
  return { ...policy, targeting: { ...policy.targeting, requires: { ...requires, daemon } } }
}
