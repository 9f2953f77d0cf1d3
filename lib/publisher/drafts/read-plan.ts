import type { Bytes } from '../../core/base/bytes.ts'
import { OtaError, orNull } from '../../core/base/errors.ts'
import { decodeUserText, formatParseError, type ParseError } from '../../core/base/user-text.ts'
import type { PublisherContext } from '../context.ts'
import { requireRelease } from './release.ts'
import { parseJsonText, type Json } from '../../core/records/ota-json/strict-json.ts'
import type { FindRelease } from '../../core/rollout/plan/field-readers.ts'
import { readPolicyFile, type PolicyFile } from '../../core/rollout/plan/read-policy-file.ts'
import { compilePlan, type PlanCensus, presets } from '../../core/rollout/plan/presets.ts'
import { readToml } from '../../host/config/toml.ts'
import { parseDateTime } from '../../host/system/date-time.ts'
import { zoneOffset } from '../../host/config/time-zone.ts'
import { loadNarrowing, resolveReleaseArgument } from '../home/release-argument.ts'
import { openAuthority } from '../trust-store.ts'
import { userFileBytesMax } from '../../core/base/limits.ts'
import { withFirstStage, withLastingBlock } from '../../core/records/authority/pace-extension.ts'
import { HOUR } from '../../core/base/units.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import { hasIndependentOperators } from '../../core/trust/state/quorum.ts'

/**
 * Reads `--plan`: a preset, or a JSON or TOML policy file. Throws `POLICY_INVALID` for a bad field.
 * An uncounted fleet is one node. `fallback` resolves releases if the home has no network.
 */
export async function readPlan(
  publisher: PublisherContext,
  arg: string | null,
  fleet: number | PlanCensus,
  fallback?: FindRelease
): Promise<PolicyFile> {
  const given = typeof fleet === 'number' ? { nodes: fleet } : fleet
  const census = { ...given, nodes: Math.max(1, given.nodes) }
  const preset = presets.find((name) => name === arg)
  if (arg === null || preset !== undefined) {
    const policy = compilePlan(preset ?? 'auto', census)
    const head = { channel: null, kind: null, supersedes: null, fixes: null, floor: null }
    return { policy, ...head, hasDefaultPace: arg === null }
  }
  const bytes = await readPlanFile(publisher, arg)
  const nowMs = publisher.clock.wallMs()
  const file = readPolicyFile(
    planValues(bytes, arg),
    census,
    (await createReleaseResolver(publisher)) ?? fallback,
    (text) => orNull(() => parseDateTime(text, 'it', nowMs), 'USAGE')
  )
  const zones = file.policy.time.windows.map(({ tz }) => tz)
  const unknown = zones.find((tz) => zoneOffset(tz, nowMs) === null)
  if (unknown === undefined) return file
  throw new OtaError('POLICY_INVALID', `policy windows: unknown time zone "${unknown}"`, {
    hint: 'use a name like "Europe/Berlin", or UTC'
  })
}

/** Reads only the fields of a plan that are needed before the fleet has been counted. */
export async function readPlanHead(
  publisher: PublisherContext,
  arg: string | null
): Promise<Omit<PolicyFile, 'policy'>> {
  const isFile = arg !== null && !presets.some((name) => name === arg)
  const values = isFile ? planValues(await readPlanFile(publisher, arg), arg) : null
  const names = new Set(['channel', 'kind', 'supersedes', 'fixes', 'floor'])
  const head = Object.entries(values ?? {}).filter(([name]) => names.has(name))
  return readPolicyFile(Object.fromEntries(head), { nodes: 1 })
}

async function readPlanFile(publisher: PublisherContext, arg: string): Promise<Bytes> {
  const bytes = await publisher.disk.read(arg, userFileBytesMax)
  if (bytes === null) {
    throw new OtaError('USAGE', `--plan: "${arg}" is neither a preset nor a file`, {
      hint: `presets are ${presets.join(', ')}`
    })
  }
  return bytes
}

/** Returns a release resolver, or undefined if the home has no network. */
async function createReleaseResolver(
  publisher: PublisherContext
): Promise<FindRelease | undefined> {
  const authority = await openAuthority(publisher)
  if (authority === null) return undefined
  const { trustState } = authority
  const narrow = await loadNarrowing(publisher, trustState)
  return (arg) => {
    const { id, body } = requireRelease(trustState, resolveReleaseArgument(trustState, arg, narrow))
    return { id, order: { epoch: body.epoch, seq: body.seq } }
  }
}

/** Parses a plan file, converting TOML dates to strings. Throws `POLICY_INVALID` with the line. */
export function planValues(bytes: Bytes, path: string): unknown {
  const refuse = (error: ParseError): never => {
    throw new OtaError('POLICY_INVALID', `${path}, ${formatParseError(error)}`, {
      hint: error.hint
    })
  }
  const text = decodeUserText(bytes)
  if (typeof text !== 'string') return refuse(text)
  if (text.split('\n').every((line) => /^\s*(?:#|$)/.test(line))) {
    throw new OtaError('POLICY_INVALID', `the plan file ${path} is empty`, {
      hint: 'omit --plan to use the default plan'
    })
  }
  if (!/\.toml$/i.test(path)) return toPlainValue(parseJsonText(text, 'jsonc', refuse))
  const found = readToml(bytes)
  if ('reason' in found) return refuse(found)
  const fields = Object.entries(found.values)
  return Object.fromEntries(
    fields.map(([name, value]) => [name, value instanceof Date ? value.toISOString() : value])
  )
}

function toPlainValue(value: Json): unknown {
  if (value instanceof Map) {
    return Object.fromEntries(
      [...value].map(([key, item]: [string, Json]) => [key, toPlainValue(item)])
    )
  }
  return Array.isArray(value) ? value.map(toPlainValue) : value
}

/** Nobody can repair the nodes of independent operators, so by default the first stage takes an hour. */
export function withDefaultPace(trust: Trust | undefined, file: PolicyFile): PolicyFile {
  if (file.hasDefaultPace !== true || !hasIndependentOperators(trust)) return file
  return { ...file, policy: { ...file.policy, ext: withFirstStage(file.policy.ext, HOUR) } }
}

/** An open network has no halts, so a failure must hold a rollout for as long as it takes. */
export function protectOpenNetwork(
  membership: 'open' | 'enrolled' | undefined,
  { policy, limitsBlock }: PolicyFile
): PolicyFile['policy'] {
  const isNeeded = membership === 'open' && limitsBlock !== true
  return isNeeded ? { ...policy, ext: withLastingBlock(policy.ext) } : policy
}
