/** Loads and validates a node's configuration. */
import { isIP } from 'node:net'
import { dirname, resolve } from 'node:path'
import * as v from 'valibot'
import {
  argumentBytes,
  argumentsProblem,
  environmentBytes,
  textProblem
} from '../../core/base/command-limits.ts'
import { OtaError } from '../../core/base/errors.ts'
import { suggest } from '../../core/base/suggest.ts'
import { commandBytesMax, environmentBytesMax, localVariablesMax } from '../../core/base/limits.ts'
import { formatSize } from '../../core/base/units.ts'
import { showHidden } from '../../core/base/user-text.ts'
import { pathPlaceholders } from '../../core/records/ota-json/commands.ts'
import { inlineWarning, readEnvFile, type EnvFile } from './env-file.ts'
import { findNearest, indexKeyLines } from './toml.ts'
import {
  isTable,
  mergeLayer,
  readConfigFiles,
  readEnv,
  type ConfigError,
  type ConfigLayer,
  type ConfigSource
} from './layers.ts'
import { knownKeys, schema, type NodeConfig } from './schema.ts'

interface Problem {
  readonly key: string
  readonly text: string
}

/** Stands for the path of a placeholder, which depends on the home and the release. */
const longPath = '/'.repeat(256)

function withLongPaths(text: string): string {
  return text.replaceAll(pathPlaceholders, longPath)
}

/** Takes the configuration with the variables of its environment file. */
function commandProblems({ app, hooks }: NodeConfig): readonly Problem[] {
  const probes = app.health.flatMap((probe) => ('run' in probe ? [probe.run] : []))
  const withArgs = [...(app.command ?? ['program']), ...app.args]
  const commands = [
    ['app.command', app.command?.map(withLongPaths)],
    ['app.args', app.args.length === 0 ? null : withArgs.map(withLongPaths)],
    ...probes.map((argv) => ['app.health', argv.map(withLongPaths)] as const),
    ['hooks.available', hooks.available],
    ['hooks.idle', hooks.idle],
    ['hooks.before', hooks.before],
    ['hooks.after', hooks.after],
    ['hooks.finally', hooks.finally]
  ] as const
  return [
    ...variableProblems(app).map((text) => ({ key: 'app.env', text })),
    ...commands.flatMap(([key, argv]) => {
      const text = argv && commandProblem(argv, key === 'app.command' || key === 'app.args')
      return text ? [{ key, text }] : []
    })
  ]
}

/** Only the launcher limits the number of arguments. */
function commandProblem(argv: readonly string[], isCounted: boolean): string | null {
  const bytes = argumentBytes(argv)
  if (bytes > commandBytesMax) return `the command ${exceeds(bytes, commandBytesMax)}`
  if (isCounted) return argumentsProblem(argv)
  const [program = ''] = argv
  return argv.map((text) => argumentsProblem([program, text])).find(Boolean) ?? null
}

function variableProblems({ env, literalEnv = [] }: NodeConfig['app']): readonly string[] {
  const filled = Object.entries(env).map(
    ([name, value]) => [name, literalEnv.includes(name) ? value : withLongPaths(value)] as const
  )
  const problems = filled.flatMap(([name, value]) => {
    const problem = textProblem(value, name)
    const note = value === env[name] ? '' : ', counting 256 bytes for each placeholder'
    return problem === null ? [] : [`the variable ${name.slice(0, 64)} ${problem}${note}`]
  })
  if (filled.length > localVariablesMax) {
    problems.push(`${filled.length} variables, at most ${localVariablesMax}`)
  }
  const bytes = environmentBytes(Object.fromEntries(filled))
  if (bytes > environmentBytesMax) {
    const text = `the environment ${exceeds(bytes, environmentBytesMax)}`
    problems.push(`${text}; put large values in files in the home's folder "config"`)
  }
  return problems
}

function exceeds(bytes: number, max: number): string {
  return `takes ${bytes} bytes, at most ${max} (${formatSize(max)})`
}

/** The configuration, and the origin of each explicitly set key. */
export interface LoadedConfig {
  readonly config: NodeConfig
  readonly origins: ReadonlyMap<string, string>
  /** The merged files, variables and flags, from which `config` was parsed. */
  readonly layer?: unknown
  readonly warnings?: readonly ConfigError[]
  /** The environment file, and the variables that it sets. */
  readonly envFile?: { readonly path: string; readonly names: readonly string[] }
  /** The path of the environment file, if that sets no variable. */
  readonly emptyEnvFile?: string
}

export interface ConfigInputs {
  readonly file: string
  /** The file was given with `--config`, so it must exist. */
  readonly named: boolean
  readonly env: Readonly<Record<string, string | undefined>>
  readonly flags: ConfigLayer
  /** Also refuse a host that cannot be bound, and env file values that are almost certainly misread. */
  readonly strict?: boolean
}

export interface ConfigValidation {
  /** Null if there are errors. */
  readonly loaded: LoadedConfig | null
  readonly errors: readonly ConfigError[]
  /** The only error is that the env file does not exist. */
  readonly lacksEnvFile?: boolean
}

/**
 * Reads a home's configuration. In order of precedence: flags, `OTA_NODE_<SECTION>_<KEY>`, drop-ins
 * (`FILE.d/NN-*.toml`, highest number first), the file, defaults. Throws `CONFIG_INVALID` with the
 * first error's key and origin, or if the `--config` file is missing.
 */
export async function readConfig(inputs: ConfigInputs): Promise<LoadedConfig> {
  return requireValid(await validateConfig(inputs))
}

/** Throws `CONFIG_INVALID` for the first error. */
export function requireValid({ loaded, errors }: ConfigValidation): LoadedConfig {
  if (loaded !== null) return loaded
  const more = errors.length === 1 ? '' : ` (and ${errors.length - 1} more)`
  const [first] = errors
  const text = first === undefined ? 'the configuration cannot be read' : formatConfigError(first)
  throw new OtaError('CONFIG_INVALID', `${text}${more}`, {
    hint:
      errors.length === 1
        ? 'see the keys with: ota-node config show'
        : 'see all of them with: ota-node config check'
  })
}

/** Like `readConfig`, but returns all validation errors instead of throwing. */
export async function validateConfig(inputs: ConfigInputs): Promise<ConfigValidation> {
  const { sources, broken } = await readConfigFiles(inputs.file, inputs.named)
  const origins = new Map<string, string>()
  const merged: Record<string, unknown> = {}
  const all: readonly ConfigSource[] = [
    ...sources,
    { layer: readEnv(inputs.env), origin: 'environment', text: '' },
    { layer: inputs.flags, origin: 'flag', text: '' }
  ]
  const errors: ConfigError[] = [...broken]
  for (const source of all) {
    errors.push(...findUnknownKeys(source))
    mergeLayer(merged, dropUnknownKeys(source.layer), { origin: source.origin, origins, path: '' })
  }
  const result = v.safeParse(schema, merged)
  if (!result.success) {
    for (const issue of result.issues) errors.push(toConfigError(issue, { origins, sources: all }))
  }
  for (const key of keysWithZeroByte(merged)) {
    errors.push({ ...locateKey(key, { origins, sources: all }), text: 'the value has a zero byte' })
  }
  if (errors.length > 0 || !result.success) return { loaded: null, errors }
  const warnings = settingWarnings(result.output).map(({ key, text }) => ({
    ...locateKey(key, { origins, sources: all }),
    text
  }))
  const complete = await withEnvFile(
    { config: result.output, origins, warnings, layer: merged },
    inputs
  )
  const { loaded } = complete
  if (loaded === null) return complete
  const strict = inputs.strict === true ? hostProblems(loaded.config) : []
  const problems = [...commandProblems(loaded.config), ...strict].map(({ key, text }) => ({
    ...locateKey(key, { origins: loaded.origins, sources: all }),
    text
  }))
  return problems.length === 0 ? complete : { loaded: null, errors: problems }
}

/** Parses the `layer` of a configuration again. Null if this version does not accept it. */
export function parseLayer(layer: unknown): NodeConfig | null {
  const result = v.safeParse(schema, layer)
  return result.success ? result.output : null
}

/** Commands that do not listen work with any host. */
function hostProblems({ swarm: { host } }: NodeConfig): ReturnType<typeof commandProblems> {
  const text = 'the value must be an IP address of this machine, such as "127.0.0.1"'
  return host === null || isIP(host) !== 0 ? [] : [{ key: 'swarm.host', text }]
}

/** No path, argument or variable can hold one. */
function keysWithZeroByte(value: unknown, key = ''): readonly string[] {
  if (typeof value === 'string') return value.includes('\0') ? [key] : []
  if (typeof value !== 'object' || value === null) return []
  return Object.entries(value).flatMap(([name, item]) =>
    keysWithZeroByte(item, key === '' ? name : `${key}.${name}`)
  )
}

/** Merges `app.envFile`, resolved against the folder of the main file, over `app.env`. */
async function withEnvFile(loaded: LoadedConfig, inputs: ConfigInputs): Promise<ConfigValidation> {
  const { app } = loaded.config
  if (app.envFile === null) return { loaded, errors: [] }
  const origin = resolve(dirname(inputs.file), app.envFile)
  const {
    env,
    literal,
    errors: malformed,
    ambiguities,
    isMissing = false
  } = await readEnvFile(origin)
  const located = (found: EnvFile['errors']): readonly ConfigError[] =>
    found.map(({ line, text }) => ({ key: 'app.envFile', origin, line, text }))
  const refused = inputs.strict === true ? ambiguities.filter(({ isMisread }) => isMisread) : []
  const errors = located([...refused, ...malformed])
  if (errors.length > 0) return { loaded: null, errors, lacksEnvFile: isMissing }
  const merged = { env: { ...app.env, ...env }, ...(literal && { literalEnv: literal }) }
  const config = { ...loaded.config, app: { ...app, ...merged } }
  const inline = originOf('app.env', loaded.origins)
  const origins = new Map(loaded.origins).set(
    'app.env',
    inline === null ? origin : `${inline}, ${origin}`
  )
  const warnings = [...(loaded.warnings ?? []), ...located(ambiguities)]
  const empty = Object.keys(env).length === 0 && { emptyEnvFile: origin }
  return {
    loaded: {
      ...loaded,
      config,
      origins,
      warnings,
      envFile: { path: origin, names: Object.keys(env) },
      ...empty
    },
    errors
  }
}

/** Formats as `swarm.port (/etc/x.toml:12): message`. */
export function formatConfigError({ key, origin, line, text }: ConfigError): string {
  const where = line === null ? origin : `${origin}:${line}`
  return key === '' ? `${where} ${text}` : `${key} (${where}): ${text}`
}

interface KeyContext {
  readonly origins: ReadonlyMap<string, string>
  readonly sources: readonly ConfigSource[]
}

function locateKey(key: string, context: KeyContext): Omit<ConfigError, 'text'> {
  const origin = originOf(key, context.origins) ?? 'configuration'
  const source = context.sources.findLast((item) => item.origin === origin)
  const line = source === undefined ? null : findNearest(indexKeyLines(source.text), key)
  return { key, origin, line }
}

function toConfigError(issue: v.BaseIssue<unknown>, context: KeyContext): ConfigError {
  const key = v.getDotPath(issue) ?? ''
  const isSecret = key === 'app.env' || key.startsWith('app.env.')
  return { ...locateKey(key, context), text: issueText(issue, isSecret) }
}

/** Readable names for valibot's types. */
const expectedTypeNames: Readonly<Record<string, string>> = {
  string: 'text in quotes',
  number: 'a number',
  boolean: 'true or false',
  Array: 'a list',
  Object: 'a table'
}

const receivedTypeNames: Readonly<Record<string, string>> = {
  Array: 'a list',
  Object: 'a table',
  TomlDate: 'a time without quotes'
}

/** Describes the expected and actual value, using the schema's own message if it has one. */
function issueText(issue: v.BaseIssue<unknown>, isSecret: boolean): string {
  const { type, message, expected, received } = issue
  // oxlint-disable-next-line messages/no-matching -- That is how valibot's messages begin.
  if (!message.startsWith('Invalid ') || expected === null) {
    // Only strings, numbers and booleans are quoted. Otherwise `received` is a type name or a
    // length.
    const isPlain = /^(?:"|[-\d]|true$|false$)/.test(received) && !type.endsWith('_length')
    // oxlint-disable-next-line messages/no-matching -- It looks for the user's value.
    if (isSecret || !isPlain || message.includes(received)) return message
    const value = received.replace(/\/\/.*@/, '//') // Strip credentials from URLs.
    return `${message}, got ${showHidden(value).slice(0, 80)}`
  }
  if (received === 'undefined') return 'is missing'
  const kinds = expected.replace(/^\((.*)\)$/, '$1').split(' | ')
  const names = kinds.map((item) => expectedTypeNames[item] ?? item)
  const [last = '', ...first] = names.toReversed()
  const all = first.length === 0 ? last : `${first.toReversed().join(', ')} or ${last}`
  if (isSecret) return `the value must be ${all}`
  return `the value must be ${all}, got ${receivedTypeNames[received] ?? showHidden(received)}`
}

/** Returns the origin of a key, else of its nearest parent, else of a child. Null if unset. */
export function originOf(key: string, origins: ReadonlyMap<string, string>): string | null {
  return (
    findNearest(origins, key) ??
    [...origins].find(([name]) => name.startsWith(`${key}.`))?.[1] ??
    null
  )
}

function findUnknownKeys({ layer, origin, text }: ConfigSource): readonly ConfigError[] {
  const lines = indexKeyLines(text)
  const errors: ConfigError[] = []
  const visit = (section: string, table: ConfigLayer): void => {
    const known = knownKeys[section] ?? []
    for (const [key, value] of Object.entries(table)) {
      const path = section === '' ? key : `${section}.${key}`
      if (value === undefined) continue
      if (known.includes(key)) {
        if (section === '' && isTable(value) && key in knownKeys) visit(key, value)
        continue
      }
      const message = `unknown key${suggestKey(key, known)}`
      errors.push({ key: path, origin, line: findNearest(lines, path), text: message })
    }
  }
  visit('', layer)
  return errors
}

/** Suggests the section that the key belongs in, or else a similarly spelled key. */
function suggestKey(key: string, known: readonly string[]): string {
  const owner = Object.keys(knownKeys).find((section) => knownKeys[section]?.includes(key) === true)
  if (owner === '') return ' here: it belongs above the first [table]'
  if (owner !== undefined) return ` here: it belongs to [${owner}]`
  const suggestion = suggest(key, known)
  return suggestion === null ? '' : `, did you mean "${suggestion}"?`
}

function dropUnknownKeys(layer: ConfigLayer): ConfigLayer {
  const entries = Object.entries(layer).filter(([key]) => knownKeys['']?.includes(key) === true)
  return Object.fromEntries(
    entries.map(([key, value]) => {
      const known = knownKeys[key]
      if (known === undefined || !isTable(value)) return [key, value] as const
      const inner = Object.entries(value).filter(([name]) => known.includes(name))
      return [key, Object.fromEntries(inner)] as const
    })
  )
}

/** Settings that are valid, but do not have the effect that the operator expects. */
function settingWarnings({ app, hooks }: NodeConfig): readonly { key: string; text: string }[] {
  const warnings = Object.entries(app.env).flatMap(([name, value]) => {
    const text = misplacedKey(name, value) ?? inlineWarning(name, value)
    return text === null ? [] : [{ key: `app.env.${name}`, text }]
  })
  if (hooks.finally === null || hooks.before !== null) return warnings
  const text =
    'this hook runs only after hooks.before, which is not set; to run a command after each successful upgrade, use hooks.after'
  return [...warnings, { key: 'hooks.finally', text }]
}

/** A line that is appended to a file belongs to its last table, which is often `[app.env]`. */
function misplacedKey(name: string, value: string): string | null {
  const accepts = (section: string, text: string): boolean =>
    v.is(schema, section === '' ? { [name]: text } : { [section]: { [name]: text } })
  // A key that takes any word, such as `host`, is as likely to be a variable of the app.
  const section = Object.keys(knownKeys).find(
    (one) => knownKeys[one]?.includes(name) && accepts(one, value) && !accepts(one, 'word')
  )
  if (section === undefined) return null
  const place = section === '' ? 'above the first table' : `under [${section}]`
  return `under [app.env], ${name} is only a variable of the app; if you mean the node's setting, move it ${place}`
}
