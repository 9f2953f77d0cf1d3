/** Changes keys of a TOML text and keeps its comments and layout. */
import { isDeepStrictEqual } from 'node:util'
import { stringify } from 'smol-toml'
import { fromText } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { indexKeyLines, readToml } from './toml.ts'
import { isTable, mergeLayer, type ConfigLayer } from './layers.ts'

interface Setting {
  /** Null at the top level. */
  readonly section: string | null
  readonly key: string
  readonly value: unknown
}

/**
 * Returns `text` with the defined values of `changes`. Throws `CONFIG_INVALID` if a key is written
 * in a form that cannot be edited by line, such as an inline table. `file` is for that message.
 */
export function editToml(text: string, changes: ConfigLayer, file: string): string {
  const settings = Object.entries(changes).flatMap(([name, value]): Setting[] =>
    isTable(value)
      ? Object.entries(value).map(([key, inner]) => ({ section: name, key, value: inner }))
      : [{ section: null, key: name, value }]
  )
  return settings
    .filter(({ value }) => value !== undefined)
    .reduce((current, setting) => setKey(current, setting, file), text)
}

/** Takes the first edit whose result parses to the wanted values. */
function setKey(text: string, setting: Setting, file: string): string {
  const { section, key, value } = setting
  const change = { [key]: value }
  const wanted = merge(valuesOf(text), section === null ? change : { [section]: change })
  const line = stringify(change).trim()
  for (const edited of possibleEdits(text, setting, line)) {
    if (isDeepStrictEqual(merge(valuesOf(edited)), wanted)) return edited
  }
  const place = section === null ? 'above the first [table]' : `under [${section}]`
  throw new OtaError('CONFIG_INVALID', `cannot set "${key}" in ${file}`, {
    hint: `write this ${place}: ${line}`
  })
}

function* possibleEdits(text: string, { section, key }: Setting, line: string): Iterable<string> {
  yield text
  const lines = text.trim() === '' ? [] : text.trimEnd().split('\n')
  const splice = (at: number, count: number, ...added: readonly string[]): string =>
    `${lines.toSpliced(at, count, ...added).join('\n')}\n`
  const numbers = indexKeyLines(text)
  const own = numbers.get(section === null ? key : `${section}.${key}`)
  const header = section === null ? undefined : numbers.get(section)
  const table = lines.findIndex((one) => /^\s*\[/.test(one))
  const top = table < 0 ? lines : lines.slice(0, table)
  const topEnd = top.findLastIndex((one) => /^\s*[^\s#]/.test(one)) + 1
  if (own !== undefined) {
    // The old value may span several lines.
    for (let last = own; last <= lines.length; last++) {
      yield splice(own - 1, last - own + 1, line)
      yield splice(own - 1, last - own + 1, `${section}.${line}`)
    }
  } else if (section === null) yield splice(topEnd, 0, line)
  else if (header !== undefined) yield splice(header, 0, line)
  else {
    yield splice(lines.length, 0, '', `[${section}]`, line)
    yield splice(topEnd, 0, `${section}.${line}`)
  }
}

function valuesOf(text: string): ConfigLayer {
  const parsed = readToml(fromText(text))
  return 'values' in parsed ? parsed.values : {}
}

function merge(...layers: readonly ConfigLayer[]): ConfigLayer {
  const merged: Record<string, unknown> = {}
  for (const layer of layers) {
    mergeLayer(merged, layer, { origin: '', origins: new Map(), path: '' })
  }
  return merged
}
