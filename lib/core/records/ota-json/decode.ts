import type { Bytes } from '../../base/bytes.ts'
import { GIB, MIB } from '../../base/units.ts'
import { readActivate } from './activate-section.ts'
import { readAssets } from './assets-section.ts'
import { portVariable, readEnv, readHook, readStart, type CommandScope } from './commands.ts'
import { Field, namePattern, orEmpty } from './field.ts'
import { readImage } from './image-section.ts'
import { blankComments } from './editor-forms.ts'
import { parseJson } from './strict-json.ts'
import { metricsKey, readMetrics } from './metrics-section.ts'
import { readParams } from './params.ts'
import { checkCrossFieldRules } from './cross-field-rules.ts'
import { readHandover, readHealth, readListen } from './service-sections.ts'
import { readCheck, readMigrate, readPersist, readRelease, readState } from './state-sections.ts'
import type { OtaJson, Responsibility } from './types.ts'
import { checkDataFields, readValidate, withDataDefaults } from './data-release.ts'
import { destinationPattern } from './destination.ts'

const versionPattern = /^[0-9]+(\.[0-9]+){0,2}$/
const DAY_S = 86_400
const keys = [
  '$schema',
  'ota',
  'name',
  'version',
  'level',
  'requires',
  'start',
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
  'assets',
  'release',
  'migrate',
  'check',
  'shadow',
  'limits',
  'network',
  'responsibility',
  'eras',
  'params',
  'parts',
  metricsKey
] as const

/**
 * Parses and validates `ota.json` for both publisher and node. Rejects unknown keys except `x-…`
 * and fills in the most conservative defaults. Throws `BAD_TREE` with the path and a hint.
 */
export function decodeOtaJson(bytes: Bytes): OtaJson {
  const get = new Field(parseJson(bytes, 'ota.json', blankComments), '').object(...keys)
  get('$schema').or('', (field) => field.text(1_024))
  get('ota').oneOf(1)
  const isImage = get('image').or(false, () => true)
  const dataState = get('start').or(!isImage, () => false) ? checkDataFields(get) : null
  const listen = get('listen').or([], readListen)
  const handover = readHandover(get('handover'), listen)
  const ports =
    handover.proxy === 'off' ? [] : listen.map((value, i) => portVariable(value.name, i))
  const scope = { ports, isImage }
  const { signal, timeoutMs } = readStop(get('stop'))
  const ota: OtaJson = {
    name: get('name').text(32, namePattern),
    version: get('version').or('', (field) => field.text(64)),
    level: get('level').or(0, (field) => field.oneOf(0, 1, 2)),
    requires: readRequires(get('requires')),
    start: get('start').or([], (field) => readStart(field, scope)),
    ...get('image').or({}, (field) => ({ image: readImage(field, signal) })),
    ...get('validate').or({}, (field) => ({ validate: readValidate(field) })),
    ...get('activate').or({}, (field) => ({ activate: readActivate(field) })),
    env: get('env').or(new Map(), (field) => readEnv(field, isImage)),
    startTimeoutMs: get('startTimeout').or(60_000, (field) => field.seconds(1, 3_600)),
    stop: { signal: signal ?? 'SIGTERM', timeoutMs },
    listen,
    health: readHealth(get('health'), { listen, ...scope }),
    ...get(metricsKey).or({}, (field) => ({ metrics: readMetrics(field, listen) })),
    handover,
    state: dataState ?? readState(get('state'), isImage),
    ...get('persist').or({}, (field) => ({ persist: readPersist(field) })),
    ...get('assets').or({}, (field) => ({ assets: readAssets(field, listen, isImage) })),
    ...get('release').or({}, (field) => ({ release: readRelease(field, isImage) })),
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
  if (dataState !== null) return withDataDefaults(ota)
  const onlyData = 'is only for data releases, which have no "start" or "image"'
  if (ota.validate)
    get('validate').fail(onlyData, 'check a program with health.probe or shadow.probe')
  if (ota.activate) get('activate').fail(onlyData, 'the node starts a program by itself')
  return ota
}

function readRequires(field: Field): OtaJson['requires'] {
  const get = orEmpty(field).object('daemon', 'os', 'arch', 'node')
  return {
    daemon: get('daemon').or('', (value) => value.text(32, versionPattern)),
    os: get('os').or([], readIdentifiers),
    arch: get('arch').or([], readIdentifiers),
    node: get('node').or('', (value) => value.text(32, /^>=[0-9]+(\.[0-9]+){0,2}$/))
  }
}

function readIdentifiers(field: Field): readonly string[] {
  return field.set(16, (value) => value.text(32, /^[a-z0-9_]+$/))
}

function readStop(field: Field): { signal: string | null; timeoutMs: number } {
  const get = orEmpty(field).object('signal', 'timeout')
  return {
    signal: get('signal').or(null, (value) =>
      value.oneOf('SIGTERM', 'SIGINT', 'SIGQUIT', 'SIGHUP', 'SIGUSR1', 'SIGUSR2')
    ),
    timeoutMs: get('timeout').or(30_000, (value) => value.seconds(0, 3_600))
  }
}

function readShadow(field: Field, scope: CommandScope): OtaJson['shadow'] {
  const get = orEmpty(field).object('policy', 'window', 'probe')
  return {
    policy: get('policy').or('prefer', (value) => value.oneOf('off', 'prefer', 'require')),
    windowMs: get('window').or(60_000, (value) => value.seconds(1, DAY_S)),
    probe: get('probe').or(null, (value) => readStart(value, scope))
  }
}

function readLimits(field: Field): OtaJson['limits'] {
  const get = orEmpty(field).object('memory', 'pids', 'nofile', 'disk')
  return {
    memory: get('memory').or(null, (value) => value.integer(MIB, 1_048_576 * GIB)),
    pids: get('pids').or(null, (value) => value.integer(1, 4_194_304)),
    nofile: get('nofile').or(null, (value) => value.integer(16, 1_048_576)),
    disk: get('disk').or(null, (value) => value.integer(MIB, 1_048_576 * GIB))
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
