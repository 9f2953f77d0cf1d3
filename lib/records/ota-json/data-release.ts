/** Releases without a `start` command, whose files are read by other programs. */
import { readHook } from './commands.ts'
import { orEmpty, Field } from './field.ts'
import { metricsKey } from './metrics-section.ts'
import { readState } from './state-sections.ts'
import type { Hook, OtaJson, StateRules } from './types.ts'

/** Their presence suggests that `start` was left out by mistake. */
const programKeys = [
  'level',
  'startTimeout',
  'stop',
  'listen',
  'health',
  'handover',
  'persist',
  'release',
  'migrate',
  'check',
  'shadow',
  'limits',
  'network',
  'parts',
  metricsKey
] as const

type GetField = (key: (typeof programKeys)[number] | 'start' | 'state' | 'responsibility') => Field

export function isDataRelease({ start, image }: Pick<OtaJson, 'start' | 'image'>): boolean {
  return start.length === 0 && image === undefined
}

export function readValidate(field: Field): Hook {
  const get = field.object('run', 'timeout')
  const timeoutMs = get('timeout').or(60_000, (value) => value.seconds(1, 3_600))
  return { run: readHook(get('run')), timeoutMs }
}

/** Throws `BAD_TREE` if a file without `start` describes a program. Returns its state rules. */
export function checkDataFields(get: GetField): StateRules {
  const refuse = (cause: string): never =>
    get('start').fail(
      `is missing, but ${cause} needs a program`,
      `add "start" or "image", or remove ${cause} to publish the folder as data`
    )
  for (const key of programKeys) get(key).or(null, () => refuse(`"${key}"`))
  const source = orEmpty(get('responsibility')).object('from', 'run', 'fixed')('from')
  source.or(null, () => refuse('"responsibility.from"'))
  const noState = new Field(new Map([['class', 'none']]), 'state')
  const state = readState(get('state').or(noState, (field) => field))
  return state.class === 'none' ? state : refuse(`state of class ${state.class}`)
}

/** Data is validated while its predecessor is in use. Nothing runs in a shadow or on standby. */
export function withDataDefaults(ota: OtaJson): OtaJson {
  return {
    ...ota,
    startTimeoutMs: ota.validate?.timeoutMs ?? ota.startTimeoutMs,
    handover: { ...ota.handover, class: 'overlap', warmMs: 0, observeMs: 0 },
    shadow: { ...ota.shadow, policy: 'off' },
    network: { ...ota.network, policy: 'off' }
  }
}
