import { fromText, type Bytes } from '../../base/bytes.ts'
import { readActivate } from './activate-section.ts'
import {
  namedPortVariable,
  portVariable,
  readEnv,
  readHook,
  readStart,
  type CommandScope
} from './commands.ts'
import { publishedInstallerKey } from './editor-forms.ts'
import { Field, namePattern, orEmpty } from './field.ts'
import { commandsWithPlaceholders } from './hook-commands.ts'
import { readImage } from './image-section.ts'
import { listenVariables, listenVariablesIn } from './listen-variables.ts'
import { parseOtaJson, expandShortForm } from './editor-forms.ts'
import { parseJson } from './strict-json.ts'
import { metricsKeys, readMetrics } from './metrics-section.ts'
import { readParams } from './params.ts'
import { readLimits, checkProcessProbes, readProcesses, readStop } from './process-section.ts'
import { readHandover, readHealth, readListen, readVerify } from './service-sections.ts'
import {
  checkSharedFolders,
  readCheck,
  readMigrate,
  readPersist,
  readRelease,
  readState,
  readWritableFolders
} from './state-sections.ts'
import type { OtaJson, Responsibility, AssetFolder, Listen } from './types.ts'
import { checkDataFields, readValidate, withDataDefaults } from './data-release.ts'
import { destinationPattern } from '../../base/parse.ts'

const versionPattern = /^[0-9]+(\.[0-9]+){0,2}$/
const installerKeys = ['installer', publishedInstallerKey] as const
const DAY_S = 86_400
const keys = [
  '$schema',
  'ota',
  'name',
  'version',
  'level',
  'requires',
  'start',
  'processes',
  'image',
  'validate',
  'activate',
  'env',
  'startTimeout',
  'stop',
  'listen',
  'health',
  'handover',
  'state',
  'persist',
  'writable',
  'assets',
  'release',
  'verify',
  'migrate',
  'check',
  'shadow',
  'limits',
  'network',
  'responsibility',
  'eras',
  'params',
  'parts',
  ...metricsKeys
] as const

/**
 * Parses and validates `ota.json` for both publisher and node. Rejects unknown keys except `x-…`
 * and fills in the most conservative defaults. Throws `BAD_TREE` with the path and a hint.
 */
export function decodeOtaJson(bytes: Bytes): OtaJson {
  const written = parseOtaJson(bytes)
  const expanded = expandShortForm(written)
  // The expanded text is what nodes get, so the limits apply to it.
  const file = expanded === null ? written : parseJson(fromText(expanded))
  const get = new Field(file, '').object(...keys)
  get('$schema').or('', (field) => field.text(1_024))
  get('ota').oneOf(1)
  const isImage = get('image').or(false, () => true)
  const dataState = get('start').or(!isImage, () => false) ? checkDataFields(get) : null
  const listen = get('listen').or([], readListen)
  const handover = readHandover(get('handover'), listen)
  const ports =
    handover.proxy === 'off' ? [] : listen.map((value, i) => portVariable(value.name, i))
  const scope = { ports, isImage }
  const { signal, timeoutMs, ...target } = readStop(get('stop'), isImage)
  const processes = get('processes').or([], (field) => readProcesses(field, isImage))
  const ota: OtaJson = {
    name: get('name').text(32, namePattern),
    version: get('version').or('', (field) => field.text(64)),
    level: get('level').or(0, (field) => field.oneOf(0, 1, 2)),
    requires: readRequires(get('requires')),
    start: get('start').or([], (field) => readStart(field, scope)),
    ...(processes.length > 0 && { processes }),
    ...get('image').or({}, (field) => ({ image: readImage(field, signal) })),
    ...get('validate').or({}, (field) => ({ validate: readValidate(field) })),
    ...get('activate').or({}, (field) => ({ activate: readActivate(field) })),
    env: get('env').or(new Map(), (field) => readEnv(field, isImage ? 'image' : 'process')),
    startTimeoutMs: get('startTimeout').or(60_000, (field) => field.seconds(1, 3_600)),
    stop: { signal: signal ?? 'SIGTERM', timeoutMs: timeoutMs ?? 30_000, ...target },
    listen,
    health: readHealth(get('health'), { listen, ...scope }),
    ...readMetrics(get, listen, scope),
    handover,
    state: dataState ?? readState(get('state'), isImage),
    ...get('persist').or({}, (field) => ({ persist: readPersist(field) })),
    ...get('writable').or({}, (field) => ({
      writable: readWritableFolders(field, get('persist'), isImage)
    })),
    ...get('assets').or({}, (field) => ({ assets: readAssets(field, listen, isImage) })),
    ...get('release').or({}, (field) => ({ release: readRelease(field, isImage) })),
    ...get('verify').or({}, (field) => readVerify(field, scope)),
    migrate: get('migrate').or(null, (field) => readMigrate(field, isImage)),
    check: get('check').or(null, (field) => readCheck(field, isImage)),
    shadow: readShadow(get('shadow'), scope),
    limits: readLimits(get('limits')),
    network: readNetwork(get('network')),
    responsibility: get('responsibility').or({ tag: 'fixed', value: 0 } as const, (field) =>
      readResponsibility(field, isImage)
    ),
    eras: get('eras').or([], (field) => field.set(16, (value) => value.text(32, namePattern))),
    params: get('params').or(new Map(), readParams),
    parts: get('parts').or([], (field) => field.set(16, (value) => value.text(32, namePattern)))
  }
  checkCrossFieldRules(ota, get)
  checkProcessProbes(ota, get('processes'))
  if (dataState !== null) return withDataDefaults(ota)
  const onlyData = 'is only for data releases, which have no "start" or "image"'
  if (ota.validate)
    get('validate').fail(onlyData, 'check a program with health.probe or shadow.probe')
  if (ota.activate) get('activate').fail(onlyData, 'the node starts a program by itself')
  return ota
}

function readRequires(field: Field): OtaJson['requires'] {
  const get = orEmpty(field).object('daemon', 'os', 'arch', 'node', ...installerKeys)
  const installer = get('installer').orPublished(get(publishedInstallerKey))
  return {
    ...installer.or({}, (value) => ({ installer: value.text(32, versionPattern) })),
    daemon: get('daemon').or('', (value) => value.text(32, versionPattern)),
    os: get('os').or([], readIdentifiers),
    arch: get('arch').or([], readIdentifiers),
    node: get('node').or('', (value) => value.text(32, /^>=[0-9]+(\.[0-9]+){0,2}$/))
  }
}

function readIdentifiers(field: Field): readonly string[] {
  return field.set(16, (value) => value.text(32, /^[a-z0-9_]+$/))
}

function readShadow(field: Field, scope: CommandScope): OtaJson['shadow'] {
  const get = orEmpty(field).object('policy', 'window', 'probe')
  return {
    policy: get('policy').or('prefer', (value) => value.oneOf('off', 'prefer', 'require')),
    windowMs: get('window').or(60_000, (value) => value.seconds(1, DAY_S)),
    probe: get('probe').or(null, (value) => readStart(value, scope))
  }
}

function readNetwork(field: Field): OtaJson['network'] {
  const get = orEmpty(field).object('policy', 'expect')
  return {
    policy: get('policy').or('prefer', (value) => value.oneOf('off', 'prefer', 'require')),
    expect: get('expect').or([], (value) =>
      value.set(64, (entry) => entry.text(128, destinationPattern))
    )
  }
}

function readResponsibility(field: Field, isImage: boolean): Responsibility {
  const get = field.object('from', 'run', 'fixed')
  const fixed = get('fixed').or(null, (value) => value.integer(0, 100))
  if (fixed !== null) {
    for (const key of ['from', 'run'] as const) {
      get(key).or(null, (value) => value.fail('cannot be combined with fixed'))
    }
    return { tag: 'fixed', value: fixed }
  }
  const tag = get('from').oneOf('app', 'command')
  if (tag === 'command') return { tag, run: readHook(get('run'), isImage) }
  get('run').or(null, (value) => value.fail('requires "from": "command"'))
  return { tag }
}

const example = 'for example: { "/assets": "dist/assets" }'
const urlKey = /^(?:([^:/]+):)?((?:\/[\w.~@+-]+)*)\/?$/

/** Reads the `assets` section of `ota.json`. Errors are `BAD_TREE`. */
function readAssets(
  field: Field,
  entries: readonly Listen[],
  isImage: boolean
): readonly AssetFolder[] {
  if (!field.isObject) field.fail('expected an object', example)
  return field.entries(16).map(([key, value]) => {
    const [match = '', name, url = ''] = urlKey.exec(key) ?? []
    if (!match.includes('/') || hasDotSegment(url))
      field.fail(`${JSON.stringify(key)} is not a URL path`, example)
    const listen = entries.find((entry) => name === undefined || entry.name === name)?.name
    if (listen === undefined)
      return value.fail(name === undefined ? 'no listen entry' : `no listen entry "${name}"`)
    return { listen, url, folder: readFolder(value, isImage) }
  })
}

/** The top of the release is refused, since it holds the server's code. */
function readFolder(field: Field, isImage: boolean): string {
  const text = field.text(512)
  const path = text.replace(/^\.\//, '').replace(/\/$/, '')
  const form = isImage ? /^(?:\/[^/*?\\]+)+$/ : /^[^/*?\\]+(?:\/[^/*?\\]+)*$/
  if (form.test(path) && !hasDotSegment(path)) return path
  return isImage
    ? field.fail(`"${text}" is not a folder of the image`, 'use a path such as "/app/dist/assets"')
    : field.fail(`"${text}" is not a folder inside the release`, 'use a path such as "dist/assets"')
}

function hasDotSegment(path: string): boolean {
  return /(?:^|\/)\.\.?(?:\/|$)/.test(path)
}

type Section =
  | 'state'
  | 'handover'
  | 'migrate'
  | 'check'
  | 'level'
  | 'params'
  | 'health'
  | 'image'
  | 'listen'
  | 'env'
  | 'persist'
type GetField = (key: Section) => Field

/** Checks that the sections of `ota.json` agree. Throws `BAD_TREE` at the section to change. */
function checkCrossFieldRules(ota: OtaJson, get: GetField): void {
  checkHandover(ota, get)
  checkSharedFolders(ota, get('handover'))
  checkState(ota, get)
  checkLevel(ota, get)
  checkParams(ota, get)
  checkImage(ota, get)
  if (ota.image !== undefined) return
  checkPortVariables(ota, get)
  checkListenPlaceholders(ota, get)
}

function checkListenPlaceholders(ota: OtaJson, get: GetField): void {
  const known = Object.keys(listenVariables(ota.listen.map(({ name }) => ({ name, address: '' }))))
  const used = listenVariablesIn(commandsWithPlaceholders(ota).flat())
  const unknown = used.find((name) => !known.includes(name))
  if (unknown === undefined) return
  const valid = known.map((name) => `\${${name}}`).join(' ')
  const hint = valid === '' ? 'add an entry with that name' : `its entries give: ${valid}`
  get('listen').fail(`has no entry for the placeholder \${${unknown}}`, hint)
}

function checkPortVariables({ env, listen, handover }: OtaJson, get: GetField): void {
  const taken = listen.find(({ name }) => env.has(namedPortVariable(name)))
  if (taken === undefined || handover.proxy === 'off') return
  const variable = namedPortVariable(taken.name)
  get('env').fail(`${variable} is reserved for the port of the listen entry "${taken.name}"`)
}

function checkImage(
  { image, level, listen, handover, state, persist, env }: OtaJson,
  get: GetField
): void {
  const hasFixedPort = listen.some(({ containerPort }) => containerPort !== undefined)
  if (image === undefined) {
    if (hasFixedPort) get('listen').fail('containerPort needs "image"')
    return
  }
  if (hasFixedPort && listen.some(({ containerPort }) => containerPort === undefined)) {
    get('listen').fail('containerPort is required on every entry if one has it')
  }
  const needsPort = listen.length > 0 && !hasFixedPort && (level === 0 || handover.proxy !== 'off')
  if (image.isolation && needsPort) {
    get('listen').fail(
      'an isolated container needs containerPort',
      'name the port that the app listens on'
    )
  }
  if (!image.isolation && listen.some(({ name }, index) => env.has(portVariable(name, index)))) {
    get('env').fail('PORT and PORT_NAME are set by the node, unless "image" has "isolated": true')
  }
  if (hasFixedPort && level > 0) get('level').fail('containerPort needs level 0')
  if (hasFixedPort && handover.proxy === 'off') {
    get('handover').fail('containerPort needs a proxy', 'set handover.proxy to "bytes" or "hold"')
  }
  if (persist !== undefined) {
    get('persist').fail('cannot be used with an image', 'list the folders in image.volumes')
  }
  if (image.volumes.length > 0 && state.class === 'none') {
    get('image').fail('volumes cannot be used with state of class none', 'use class "external"')
  }
}

function checkHandover({ handover, level, listen, state }: OtaJson, get: GetField): void {
  const { class: kind, proxy } = handover
  if (proxy !== 'off' && listen.length === 0) {
    get('handover').fail('proxy requires a listen entry')
  }
  if (proxy !== 'bytes' && listen.some((item) => item.proxyProtocol !== undefined)) {
    const hint = 'set handover.proxy to "bytes", or remove proxyProtocol from listen'
    get('handover').fail('proxyProtocol needs proxy "bytes"', hint)
  }
  if (proxy !== 'hold' && handover.trustedProxies !== undefined) {
    const hint = 'only "hold" changes headers: select it, or remove trustedProxies'
    get('handover').fail('trustedProxies needs proxy "hold"', hint)
  }
  if (kind !== 'overlap') return
  if (level === 0 && proxy === 'off') {
    const hint = 'set handover.proxy to "bytes", or class to "exclusive"'
    get('handover').fail('class overlap at level 0 needs a proxy', hint)
  }
  const hasNoLocalState = state.class === 'none' || state.class === 'external'
  if (!hasNoLocalState && !state.shared) {
    const hint = 'set state.shared if two versions may use it at once, or class to "exclusive"'
    get('handover').fail(
      `class overlap cannot be used with unshared state of class ${state.class}`,
      hint
    )
  }
}

function checkState({ state, migrate, check }: OtaJson, get: GetField): void {
  const isSnapshot = state.class === 'snapshot'
  if (isSnapshot && check === null) get('check').fail('is required for state of class snapshot')
  if (state.class === 'none' && migrate !== null)
    get('migrate').fail('there is no state to migrate')
  if (!isSnapshot && migrate !== null) {
    get('migrate').fail(`requires state of class snapshot, not ${state.class}`)
  }
  const needsMigration = state.from.some((schema) => schema !== state.schema)
  if (isSnapshot && needsMigration && migrate === null) {
    get('migrate').fail('is required because state.from lists other schemas')
  }
  if (state.from.some((schema) => schema > state.schema)) {
    get('state').fail('from must not list a schema above state.schema')
  }
  checkRollback(state, migrate, get)
  const both = state.retired.find((name) => state.kinds.has(name))
  if (both !== undefined) get('state').fail(`kind "${both}" is both kept and retired`)
  if (state.class === 'none' && state.kinds.size > 0) {
    get('state').fail('kinds cannot be used with class none')
  }
}

/** Only class `snapshot` rolls back state; the other classes roll back code alone. */
function checkRollback(state: OtaJson['state'], migrate: OtaJson['migrate'], get: GetField): void {
  if (state.downTo.length > 0 && (migrate?.down ?? null) === null) {
    get('migrate').fail('down is required because state.downTo is set')
  }
  if (state.downTo.some((schema) => schema >= state.schema)) {
    get('state').fail('downTo must list only schemas below state.schema')
  }
  if (state.lossOk && state.class !== 'snapshot') {
    get('state').fail('lossOk requires class snapshot')
  }
}

/** Features that use the control stream require level 2. */
function checkLevel({ level, health, responsibility, state }: OtaJson, get: GetField): void {
  if (level === 2) return
  if (health.watchdogMs > 0) get('health').fail('watchdog needs level 2')
  if (state.snapshot === 'freeze') get('state').fail('snapshot freeze needs level 2')
  if (responsibility.tag === 'app') get('level').fail('responsibility from the app needs level 2')
}

/** Changing a parameter without a full restart requires the control stream. */
function checkParams(ota: OtaJson, get: GetField): void {
  const { level, params, parts, processes = [] } = ota
  const words = [ota, ...processes].flatMap(({ start }) => start)
  if (params.size === 0 && words.some((argument) => argument.includes('{params}'))) {
    get('params').fail('is required because start uses {params}')
  }
  for (const [name, { restart }] of params) {
    if (restart === 'all') continue
    if (level < 2) get('params').fail(`${name}: restart other than "all" needs level 2`)
    const unknown =
      restart === 'nothing' ? undefined : restart.find((item) => !parts.includes(item))
    if (unknown !== undefined) get('params').fail(`${name}: "${unknown}" is not listed in parts`)
  }
}
