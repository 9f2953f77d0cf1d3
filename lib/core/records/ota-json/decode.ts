/** Reads and compares `ota.json` files. Their fields are declared in top-level.ts and the files that it imports. */
import { fromText, type Bytes } from '../../base/bytes.ts'
import { portVariable } from './commands.ts'
import { checkCrossFieldRules } from './cross-field-rules.ts'
import { withDataDefaults } from './data-release.ts'
import { expandShortForm, parseOtaJson } from './editor-forms.ts'
import { Field } from './field.ts'
import { handover, listenEntries } from './service-sections.ts'
import type { Scope } from './shape.ts'
import { state } from './state-sections.ts'
import { parseJson } from './strict-json.ts'
import { isData, otaFile, programKeys, serviceHandoverKeys, serviceKeys } from './top-level.ts'
import type { OtaJson } from './types.ts'

/**
 * Parses and validates `ota.json` for both publisher and node. Rejects unknown keys except `x-…`
 * and fills in the most conservative defaults. Throws `BAD_TREE` with the path and a hint.
 */
export function decodeOtaJson(bytes: Bytes): OtaJson {
  const written = parseOtaJson(bytes)
  const expanded = expandShortForm(written)
  // The expanded text is what nodes get, so the limits apply to it.
  const file = expanded === null ? written : parseJson(fromText(expanded))
  const root = new Field(file, '')
  // A mistyped key is the likeliest cause of any other error, so it is reported first.
  root.object(...(otaFile.traits.keys ?? []))
  root.at('ota').oneOf(1)
  const base = { isImage: root.has('image'), listen: [], ports: [], newerFields: [] }
  if (isData(root)) checkDataFields(root, base)
  const listen = listenEntries.or([]).read(root.at('listen'), base)
  const { proxy } = handover.orEmpty().read(root.at('handover'), { ...base, listen })
  const ports = proxy === 'off' ? [] : listen.map(({ name }, index) => portVariable(name, index))
  const ota = otaFile.read(root, { ...base, listen, ports })
  checkCrossFieldRules(ota, (key) => root.at(key))
  if (isData(root)) return withDataDefaults(ota)
  const onlyData = 'is only for data releases, which have no "start" or "image"'
  root.refuse('validate', onlyData, 'check a program with health.probe or shadow.probe')
  root.refuse('activate', onlyData, 'the node starts a program by itself')
  return ota
}

/** Throws `BAD_TREE` if a file without `start` describes a program. */
function checkDataFields(file: Field, scope: Scope): void {
  const refuse = (cause: string, keys = '"start" or "image"'): never =>
    file
      .at('start')
      .fail(
        `is missing, but ${cause} needs a program`,
        `add ${keys}, or remove ${cause} to publish the folder as data`
      )
  for (const key of programKeys) if (file.has(key)) refuse(`"${key}"`)
  for (const key of file.has('activate') ? [] : serviceKeys)
    if (file.has(key)) refuse(`"${key}"`, '"start", "image" or "activate"')
  for (const [key] of file.at('handover').or([], (field) => field.entries(Infinity)))
    if (!serviceHandoverKeys.includes(key)) refuse(`"handover.${key}"`)
  const probe = file.at('health').at('probe')
  if (probe.has('alive'))
    probe.fail('alive needs a process of the node', 'probe the service with http, tcp or command')
  if (file.at('responsibility').has('from')) refuse('"responsibility.from"')
  const stateClass = file.at('state').or('none', (field) => state.read(field, scope).class)
  if (stateClass !== 'none') refuse(`state of class ${stateClass}`)
}

/** For a comparison, in which a default that is written out is no change. */
export function comparableSettings(ota: OtaJson): OtaJson {
  const { isWarmExplicit: _, isDefault: __, ...chosen } = ota.handover
  const { newestField: ___, ...settings } = ota
  return { ...settings, handover: chosen }
}

/** Whether two `ota.json` files are equal apart from `version`. */
export function sameProgram(first: OtaJson, second: OtaJson): boolean {
  const [a, b] = [first, second].map((ota) =>
    JSON.stringify({ ...comparableSettings(ota), version: '' }, (_, value: unknown) =>
      value instanceof Map ? [...value] : value
    )
  )
  return a === b
}
