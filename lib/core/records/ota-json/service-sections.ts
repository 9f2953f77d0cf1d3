/** Reads the `listen`, `health`, `handover` and `verify` sections of `ota.json`. Errors are `BAD_TREE`. */
import { portVariable, readStart, type CommandScope } from './commands.ts'
import { namePattern, orEmpty, type Field } from './field.ts'
import { defaultClassKey, publishedSharedKey } from './editor-forms.ts'
import { readSharedFolder } from './state-sections.ts'
import type { Handover, Listen, OtaJson, PeerTest } from './types.ts'
import { defaultProbe, readProbe, type ProbeScope } from './probes.ts'

const DAY_S = 86_400

export const defaultWarmMs = 60_000
export const defaultDrainMaxMs = 30_000
export const defaultStallMaxMs = 10_000

/** Reads up to 16 listen entries. */
export function readListen(field: Field): readonly Listen[] {
  const listen = field.list(16).map((value): Listen => {
    const get = value.object('name', 'proto', 'default', 'spares', 'proxyProtocol', 'containerPort')
    const proxyProtocol = get('proxyProtocol').or(null, (version) => version.oneOf('v1', 'v2'))
    return {
      name: get('name').text(32, namePattern),
      proto: get('proto').or('tcp', (proto) => proto.oneOf('tcp')),
      ...readAddress(get('default')),
      spares: get('spares').or(0, (spares) => spares.integer(0, 64)),
      ...(proxyProtocol !== null && { proxyProtocol }),
      ...get('containerPort').or({}, (port) => ({ containerPort: port.integer(1, 65_535) }))
    }
  })
  const variables = new Set(listen.map(({ name }) => portVariable(name, 1)))
  if (variables.size < listen.length) field.fail('two entries have the same name')
  return listen
}

/** "HOST:PORT", a v6 host in brackets. */
function readAddress(field: Field): Pick<Listen, 'host' | 'port'> {
  const text = field.text(128)
  const match = /^(?:\[([0-9a-fA-F:.]+)\]|([0-9A-Za-z.-]+)):([0-9]{1,5})$/.exec(text)
  const port = Number(match?.[3] ?? -1)
  const host = match?.[1] ?? match?.[2]
  if (host === undefined || port > 65_535) return field.fail(`expected HOST:PORT, got "${text}"`)
  return { host, port }
}

export function readHealth(field: Field, known: ProbeScope): OtaJson['health'] {
  const get = orEmpty(field).object('probe', 'interval', 'timeout', 'badFor', 'watchdog')
  return {
    probe: get('probe').or(defaultProbe(known.listen), (value) => readProbe(value, known)),
    intervalMs: get('interval').or(2_000, (value) => value.seconds(0.1, 3_600)),
    ...get('timeout').or({}, (value) => ({ timeoutMs: value.seconds(0.1, 3_600) })),
    badForMs: get('badFor').or(10_000, (value) => value.seconds(0.1, 3_600)),
    watchdogMs: get('watchdog').or(0, (value) => value.seconds(0, 3_600))
  }
}

/** Defaults to the safest handover: exclusive, and without a proxy unless a container needs one. */
export function readHandover(field: Field, listen: readonly Listen[]): Handover {
  const needsProxy = listen.some(({ containerPort }) => containerPort !== undefined)
  const get = orEmpty(field).object(
    'class',
    defaultClassKey,
    'sharedFolders',
    publishedSharedKey,
    'split',
    'warm',
    'observe',
    'linger',
    'drainMax',
    'maxPause',
    'maxUnavailable',
    'groupBy',
    'proxy',
    'trustedProxies'
  )
  const drainMaxMs = get('drainMax').or(null, (value) => value.seconds(0, 3_600))
  const maxPauseMs = get('maxPause').or(null, (value) => value.seconds(0, 3_600))
  const [kind, suggested] = [get('class').or('exclusive', readClass), get(defaultClassKey)]
  const shared = get('sharedFolders').orPublished(get(publishedSharedKey))
  return {
    class: kind,
    // An author who changes the class has chosen it.
    ...(suggested.or(null, readClass) === kind && { isDefault: true }),
    ...shared.or({}, (value) => ({ sharedFolders: value.set(64, readSharedFolder) })),
    split: get('split').or(false, (value) => value.bool()),
    warmMs: get('warm').or(defaultWarmMs, (value) => value.seconds(0, 3_600)),
    ...get('warm').or({}, () => ({ isWarmExplicit: true })),
    observeMs: get('observe').or(600_000, (value) => value.seconds(0, DAY_S)),
    lingerMs: get('linger').or(1_500, (value) => value.seconds(0, 600)),
    drainMaxMs: drainMaxMs ?? defaultDrainMaxMs,
    // The drain is part of the pause: leave half of it for the new version to start.
    stallMaxMs: drainMaxMs ?? Math.min(defaultStallMaxMs, (maxPauseMs ?? Infinity) / 2),
    maxPauseMs,
    ...readStopLimit(get('maxUnavailable'), get('groupBy')),
    proxy: get('proxy').or(needsProxy ? 'bytes' : 'off', (value) =>
      value.oneOf('off', 'bytes', 'hold')
    ),
    ...get('trustedProxies').or({}, (value) => ({ trustedProxies: value.set(64, readPeers) }))
  }
}

function readClass(field: Field): Handover['class'] {
  return field.oneOf('overlap', 'exclusive')
}

function readStopLimit(limit: Field, label: Field): Pick<Handover, 'maxUnavailable' | 'groupBy'> {
  const maxUnavailable = limit.or(null, (value) => value.integer(1, 1_000))
  const groupBy = label.or(null, (value) => value.text(32, /^[a-z0-9][a-z0-9._-]*$/))
  if (maxUnavailable !== null) return { maxUnavailable, ...(groupBy !== null && { groupBy }) }
  if (groupBy !== null) label.fail('needs maxUnavailable', 'add "maxUnavailable": 1 beside it')
  return {}
}

function readPeers(field: Field): string {
  const text = field.text(64)
  const [, address = '', bits = '0'] = /^([\da-f:.]+)(?:\/(\d{1,3}))?$/i.exec(text) ?? []
  const isIPv4 = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)\.){4}$/.test(`${address}.`)
  const isValid = isIPv4
    ? Number(bits) <= 32
    : Number(bits) <= 128 && URL.canParse(`http://[${address}]`)
  if (isValid || text === 'private') return text
  return field.fail(`expected an IP address, a CIDR block or "private", got "${text}"`)
}

/** As long as the shortest measurement, so that a slow pass does not delay a rollout. */
const defaultVerifyMs = 120_000

/** The path on which a tester's answer returns is kept a little longer than the maximum. */
export const peerTestSeconds = { usual: 30, max: 120 }

/** Reads the release's own tests of a running version. */
export function readVerify(
  field: Field,
  scope: CommandScope
): Pick<OtaJson, 'verify' | 'peerTest'> {
  if (!field.isObject) field.fail('expected an object', 'for example: { "run": ["./smoke-test"] }')
  const get = field.object('run', 'timeout', 'peer')
  const peer = get('peer').or(null, (value) => ({ peerTest: readPeerTest(value, scope) }))
  if (peer !== null && get('run').or(true, () => false)) {
    get('timeout').or(null, (value) => value.fail('needs verify.run', 'move it into verify.peer'))
    return peer
  }
  const timeoutMs = get('timeout').or(defaultVerifyMs, (value) => value.seconds(1, 3_600))
  return { verify: { run: readStart(get('run'), scope), timeoutMs }, ...peer }
}

function readPeerTest(field: Field, scope: CommandScope): PeerTest {
  if (!field.isObject)
    field.fail(
      'expected an object',
      'for example: { "address": ["./address"], "run": ["./fetch"] }'
    )
  const get = field.object('address', 'run', 'timeout')
  const { usual, max } = peerTestSeconds
  return {
    address: readStart(get('address'), scope),
    run: readStart(get('run'), scope),
    timeoutMs: get('timeout').or(usual * 1_000, (value) => value.seconds(1, max))
  }
}
