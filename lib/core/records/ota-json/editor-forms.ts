/**
 * The forms of `ota.json` that people write and nodes never see: comments, trailing commas,
 * `$schema`, tabs in a schedule, the keys `progress`, `installer` and `sharedFolders`, and the short form of a web app.
 */
import { parseTree, visit } from 'jsonc-parser'
import type { Bytes } from '../../base/bytes.ts'
import { Field } from './field.ts'
import { parseJson, type Json } from './strict-json.ts'

const schedules = /(?<!\\)"schedule"\s*:\s*"(?:[ \t]|\\t)*[\d*?@](?:[\w*?,/#+ \t-]|\\t)*"/g

/** A line of a crontab often has tabs between its fields. */
function blankScheduleTabs(text: string): string {
  return text.replaceAll(schedules, (entry) =>
    entry.replace(/"[^"]*"$/, (value) => value.replaceAll(/\t|\\t/g, blank))
  )
}

/** Parses `ota.json` as its author wrote it. Throws `BAD_TREE`. */
export function parseOtaJson(bytes: Bytes): Json {
  return parseJson(bytes, 'ota.json', 'jsonc', blankScheduleTabs)
}

/** Returns a valid file as strict JSON without `$schema`; unchanged if it already is that. */
export function withoutEditorForms(text: string): string {
  let plain = blankScheduleTabs(text)
  /** Keeps the positions of all other tokens. */
  const erase = (offset: number, length: number): void => {
    const end = offset + length
    plain = plain.slice(0, offset) + blank(plain.slice(offset, end)) + plain.slice(end)
  }
  const eraseTrailingCommas = (): void => {
    const onSeparator = (_: string, offset: number): void => {
      if (/^,\s*[}\]]/.test(plain.slice(offset))) erase(offset, 1)
    }
    visit(plain, { onSeparator })
  }
  visit(plain, { onComment: erase })
  eraseTrailingCommas()
  const schema = parseTree(plain)?.children?.find(
    (entry) => entry.children?.[0]?.value === '$schema'
  )
  if (schema !== undefined && plain.startsWith('"$schema"', schema.offset)) {
    const comma = /^\s*,/.exec(plain.slice(schema.offset + schema.length))?.[0] ?? ''
    erase(schema.offset, schema.length + comma.length)
  }
  eraseTrailingCommas()
  if (plain === text) return text
  const lines = plain.split(/[\r\n]/)
  return lines.map((line) => (line.trim() === '' ? '' : `${line.trimEnd()}\n`)).join('')
}

/** Older nodes refuse an unknown key, but ignore one that starts with `x-`. */
export const publishedProgressKey = 'x-upswell-progress'
export const publishedInstallerKey = 'x-upswell-installer'
export const publishedSharedKey = 'x-upswell-shared-folders'

/** Gives those keys their published names, in a valid file without comments. */
export function withPublishedKeys(text: string): string {
  let published = ''
  let copied = 0
  visit(text, {
    // oxlint-disable-next-line max-params -- the library calls it so
    onObjectProperty(key, offset, length, _line, _column, pathOf) {
      const renamed = publishedKeyOf([...pathOf(), key])
      if (renamed === null) return
      published += `${text.slice(copied, offset)}"${renamed}"`
      copied = offset + length
    }
  })
  return published + text.slice(copied)
}

function publishedKeyOf(path: readonly (string | number)[]): string | null {
  const [section, list, name, field] = path
  if (section === 'requires' && list === 'installer' && path.length === 2)
    return publishedInstallerKey
  if (section === 'handover' && list === 'sharedFolders' && path.length === 2)
    return publishedSharedKey
  const isReading = section === 'metrics' && list === 'read' && !String(name).startsWith('x-')
  return isReading && field === 'progress' && path.length === 4 ? publishedProgressKey : null
}

/** In `handover`, repeats a class that the author has not chosen. Older nodes ignore the key. */
const defaultClassKey = 'x-upswell-default'

/** The fields of `handover` for a class that the author has not chosen. */
export function defaultClass(hasFiles: boolean): Readonly<Record<string, string>> {
  const kind = hasFiles ? 'exclusive' : 'overlap'
  return { class: kind, [defaultClassKey]: kind }
}

export function namesStateFolder(text: string): boolean {
  return /(?<!\$)\{state\}|\$\{?OTA_STATE_DIR\b/.test(text)
}

type JsonObject = ReadonlyMap<string, Json>

export interface Expansion {
  /** The image declares a volume. */
  readonly hasVolumes?: boolean
  /** As before 0.34.0, for a builder whose release was signed with such a version. */
  readonly isUnmarked?: boolean
}

/**
 * Writes out the short form, in which `health` is a path; null for any other file. The text is part
 * of a tree's digest, so builders have to reproduce that of every version.
 */
export function expandShortForm(file: Json, expansion: Expansion = {}): string | null {
  const given = objectOf(file)
  const path = given?.get('health')
  if (given !== null && path === undefined) refuseShortWithoutHealth(given)
  if (given === null || typeof path !== 'string') return null
  if (!path.startsWith('/')) {
    new Field(path, 'health').fail(
      'expected an object, or a path that begins with "/"',
      'for a web app, write for example: "health": "/health"'
    )
  }
  if (!given.has('start') && !given.has('image'))
    new Field(undefined, 'start').fail('is missing', 'for example: "start": ["node", "server.js"]')
  const address = given.has('listen') ? given.get('listen') : '127.0.0.1:8080'
  const listen = typeof address === 'string' ? [{ name: 'http', default: address }] : address
  const name = Array.isArray(address) ? objectOf(address[0])?.get('name') : 'http'
  const fields = new Map<string, unknown>([['ota', 1], ...given])
  if (typeof given.get('$schema') === 'string') fields.delete('$schema')
  fields.set('listen', listen)
  fields.set('health', { probe: { http: `${typeof name === 'string' ? name : 'http'}:${path}` } })
  fields.set('handover', withDefaults(given.get('handover'), webHandover(given, expansion)))
  if (!given.has('state')) fields.set('state', { class: 'external' })
  const lines = [...fields].map(([key, value]) => `  ${stringify(key)}: ${stringify(value)}`)
  return `{\n${lines.join(',\n')}\n}\n`
}

/** Taken for a worker, a web app that has lost its `health` line would pass its trial without a port. */
function refuseShortWithoutHealth(file: JsonObject): void {
  if (file.has('ota') || file.has('state') || !(file.has('start') || file.has('image'))) return
  new Field(undefined, 'health').fail(
    'is missing, and the short form needs it',
    'for a web app, add a path such as "health": "/health"; for a worker without a port, add "ota": 1, "state": { "class": "external" }'
  )
}

/** Two versions run at once unless they would share files. The proxy then holds requests instead. */
function webHandover(file: JsonObject, expansion: Expansion): Record<string, Json> {
  const state = objectOf(file.get('state'))
  const hasFiles =
    file.has('persist') ||
    objectOf(file.get('image'))?.has('volumes') === true ||
    state?.get('class') === 'snapshot' ||
    state?.get('class') === 'append-only'
  const listen = file.get('listen')
  const needsBytes =
    Array.isArray(listen) && listen.some((entry: Json) => objectOf(entry)?.has('proxyProtocol'))
  const takesSockets = (file.get('level') ?? 0) !== 0
  const proxy = needsBytes ? 'bytes' : takesSockets ? 'off' : 'hold'
  const isShared = state?.get('shared') === true
  if (isShared || objectOf(file.get('handover'))?.has('class') || expansion.isUnmarked)
    return { class: hasFiles && !isShared ? 'exclusive' : 'overlap', proxy }
  const usesState = [...file].some(
    ([key, value]) => !key.startsWith('x-') && namesStateFolder(stringify(value))
  )
  return { ...defaultClass(hasFiles || usesState || expansion.hasVolumes === true), proxy }
}

/** Anything but an object is left for the decoder to report. */
function withDefaults(value: Json | undefined, defaults: Record<string, Json>): unknown {
  if (value === undefined) return defaults
  const given = objectOf(value)
  return given === null ? value : new Map([...Object.entries(defaults), ...given])
}

function objectOf(value: Json | undefined): JsonObject | null {
  return value instanceof Map ? value : null
}

/** Keeps the order of keys, and escapes the control characters that `JSON.stringify` leaves. */
function stringify(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(stringify).join(', ')}]`
  if (typeof value !== 'object' || value === null) {
    return JSON.stringify(value).replaceAll(
      /\p{Cc}/gu,
      (found) => `\\u00${found.charCodeAt(0).toString(16)}`
    )
  }
  const entries: readonly [unknown, unknown][] =
    value instanceof Map ? [...value] : Object.entries(value)
  return `{${entries.map(([key, item]) => `${stringify(key)}: ${stringify(item)}`).join(', ')}}`
}

function blank(token: string): string {
  return token.replaceAll(/[^\r\n]/g, ' ')
}
