import type { Bytes } from '../../base/bytes.ts'
import { isOtaError, OtaError } from '../../base/errors.ts'
import { slipText, typedText, type Slip } from '../../base/typed.ts'
import type { Desk } from '../../publish/desk.ts'
import { heldRelease } from '../../publish/drafts/propose.ts'
import { parseJsonText, type Json } from '../../records/ota-json/json.ts'
import type { FindRelease } from '../../rollout/plan/file-who.ts'
import { readPolicyFile, type PolicyFile } from '../../rollout/plan/file.ts'
import { compilePlan, presetFor } from '../../rollout/plan/presets.ts'
import type { Context } from '../frame/program.ts'
import { readToml } from '../frame/toml.ts'
import { parseMoment } from '../frame/units.ts'
import { zoneOffset } from '../node/config/zone.ts'
import { openAuthority, releaseNamed } from './belief.ts'

const PRESETS = ['standard', 'short', 'small', 'urgent'] as const

/**
 * `--plan`: a preset, or a policy file (JSON, or TOML when it ends in `.toml`). `POLICY_INVALID`
 * with the path of the bad field. A fleet nobody has counted is planned for as one node. Where no
 * network is followed `elsewhere` stands in for its releases.
 */
export async function readPlan(
  context: Context,
  desk: Desk,
  fleet: number,
  elsewhere?: FindRelease
): Promise<PolicyFile> {
  const nodes = Math.max(1, fleet)
  const word = context.flags.text('plan')
  const preset = PRESETS.find((name) => name === word)
  if (word === null || preset !== undefined) {
    const policy = compilePlan(preset ?? presetFor(nodes), { nodes })
    return { policy, channel: null, kind: null, supersedes: null, fixes: null, floor: null }
  }
  const bytes = await desk.disk.read(word)
  if (bytes === null) {
    throw new OtaError('USAGE', `--plan: "${word}" is neither a preset nor a file`, {
      hint: `presets are ${PRESETS.join(', ')}`
    })
  }
  const nowMs = desk.clock.wallMs()
  const file = readPolicyFile(
    planValues(bytes, word),
    { nodes },
    (await finderOf(desk)) ?? elsewhere,
    (text) => momentAt(text, nowMs)
  )
  const zones = file.policy.time.windows.map(({ tz }) => tz)
  const unknown = zones.find((tz) => zoneOffset(tz, nowMs) === null)
  if (unknown === undefined) return file
  throw new OtaError('POLICY_INVALID', `policy windows: no time zone is called "${unknown}"`, {
    hint: 'name one like "Europe/Berlin", or UTC'
  })
}

/** Releases by the words of a plan file, as this home knows them; undefined: it follows nothing. */
async function finderOf(desk: Desk): Promise<FindRelease | undefined> {
  const authority = await openAuthority(desk)
  if (authority === null) return undefined
  const { believed } = authority
  return (word) => {
    const { id, body } = heldRelease(believed, releaseNamed(believed, word))
    return { id, order: { epoch: body.epoch, seq: body.seq } }
  }
}

/** `start` and `end` of a plan file: a time, or how long from now; null: neither. */
function momentAt(text: string, nowMs: number): number | null {
  try {
    return parseMoment(text, 'it', nowMs)
  } catch (error) {
    if (isOtaError(error, 'USAGE')) return null
    throw error
  }
}

/**
 * What a plan file says, as plain values; `POLICY_INVALID` with the line where it cannot be read. A
 * time that TOML writes without quotes is read like one with them.
 */
export function planValues(bytes: Bytes, path: string): unknown {
  const refuse = (slip: Slip): never => {
    throw new OtaError('POLICY_INVALID', `${path}, ${slipText(slip)}`, { hint: slip.hint })
  }
  if (!/\.toml$/i.test(path)) {
    const text = typedText(bytes)
    return typeof text === 'string' ? plainOf(parseJsonText(text, refuse)) : refuse(text)
  }
  const found = readToml(bytes)
  if ('reason' in found) return refuse(found)
  const fields = Object.entries(found.values)
  return Object.fromEntries(
    fields.map(([name, value]) => [name, value instanceof Date ? value.toISOString() : value])
  )
}

function plainOf(value: Json): unknown {
  if (value instanceof Map) {
    return Object.fromEntries([...value].map(([key, one]: [string, Json]) => [key, plainOf(one)]))
  }
  return Array.isArray(value) ? value.map(plainOf) : value
}
