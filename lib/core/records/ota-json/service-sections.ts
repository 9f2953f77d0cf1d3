/** Declares the sections of `ota.json` about the app's addresses, health, handover and tests. */
import { SECOND } from '../../base/units.ts'
import { portVariable } from './commands.ts'
import { publishedSharedKey } from './editor-forms.ts'
import type { Field } from './field.ts'
import { appProbe, defaultProbe } from './probes.ts'
import {
  boolean,
  command,
  integer,
  list,
  oneOf,
  seconds,
  section,
  set,
  shortName,
  text
} from './shape.ts'
import { sharedFolder } from './state-sections.ts'

export const defaultWarmMs = 60_000
export const defaultDrainMaxMs = 30_000
export const defaultStallMaxMs = 10_000

/** `HOST:PORT`, with an IPv6 host in brackets. */
export const addressPattern = /^(?:\[([0-9a-fA-F:.]+)\]|([0-9A-Za-z.-]+)):([0-9]{1,5})$/

const listenEntry = section('listenEntry', {
  name: shortName, // The name by which probes and the node's configuration refer to it.
  proto: oneOf('tcp').default('tcp'), // The protocol.
  // `HOST:PORT`, unless the node overrides it.
  default: text(128).with({ pattern: addressPattern.source }).map(parseAddress),
  // Duplicates of the socket for a level 2 app in Node, and therefore the number of warm rollbacks.
  // Other languages need none.
  spares: integer(0, 64).default(0),
  // Sends the client's address with the PROXY protocol, as text (`v1`) or binary (`v2`). Needs the
  // TCP proxy. See docs/reference/proxies.md#client-addresses.
  proxyProtocol: oneOf('v1', 'v2').optional(),
  containerPort: integer(1, 65_535).optional() // The fixed port on which the image listens.
}).map(({ name, proto, default: address, ...rest }) => ({ name, proto, ...address, ...rest }))

export const listenEntries = list(16, listenEntry).map((entries, field) => {
  const variables = new Set(entries.map(({ name }) => portVariable(name, 1)))
  return variables.size < entries.length ? field.fail('two entries have the same name') : entries
})

function parseAddress(address: string, field: Field): { host: string; port: number } {
  const [, ipv6, host = ipv6, port] = addressPattern.exec(address) ?? []
  if (host !== undefined && Number(port) <= 65_535) return { host, port: Number(port) }
  return field.fail(`expected HOST:PORT, got "${address}"`)
}

export const probeTime = seconds(0.1, 3_600)
export const probeInterval = probeTime.default(2)
export const probeBadFor = probeTime.default(10)

export const health = section('health', {
  // One of `http`, `tcp`, `command` and `alive`. By default, the first `listen` address must accept
  // connections. An app without an address must stay up for 20 seconds.
  probe: appProbe.optional(),
  interval: probeInterval, // Time between probes.
  timeout: probeTime.optional(), // Time limit of a probe; by default `interval`, within 1 to 5.
  // How long the probe may keep failing. After that, the node rolls back a version that is on
  // trial, and restarts any other.
  badFor: probeBadFor,
  // Time within which a level 2 app must send each heartbeat, or 0 for none.
  watchdog: seconds(0, 3_600).default(0)
}).map(({ probe, ...rest }, _, { listen }) => ({ probe: probe ?? defaultProbe(listen), ...rest }))

const handoverClass = oneOf('overlap', 'exclusive')
const trustedProxy = text(64)
  .with({
    pattern: String.raw`^(private|(\d{1,3}\.){3}\d{1,3}(/\d{1,3})?|[0-9a-fA-F]*:[0-9a-fA-F:.]+(/\d{1,3})?)$`
  })
  .map(checkPeers)

const handoverKeys = section('handoverKeys', {
  // `overlap` starts the new version first, and `exclusive` stops the old one first. `overlap`
  // needs a proxy or socket activation, and state that two versions can use at once: class `none`
  // or `external`, or `state.shared`.
  class: handoverClass.default('exclusive'),
  // Repeats a `class` that the short form or the suggestion has chosen. Each node then chooses by
  // the app's files. Remove this key to choose the class yourself.
  'x-upswell-default': handoverClass.optional(),
  // Folders that two versions may write at once, such as one of uploads that each get a new name.
  // Their files do not make the old version stop first. Each is in `persist.folders`, begins with
  // `{state}/`, or is absolute. Nodes of 0.34.0 ignore it.
  sharedFolders: set(64, sharedFolder).optional().publishedAs(publishedSharedKey),
  split: boolean.default(false), // Both versions accept connections while the old one is warm.
  // Time for which the old version stays running for a fast rollback.
  warm: seconds(0, 3_600).default(defaultWarmMs / SECOND),
  // Time after `warm` for which the new version stays on trial, so that a failure causes a
  // rollback.
  observe: seconds(0, 86_400).default(600),
  // Idle time after which the old version's connections close. See
  // docs/reference/proxies.md#draining.
  linger: seconds(0, 600).default(1.5),
  drainMax: seconds(0, 3_600).default(defaultDrainMaxMs / SECOND), // Time limit for draining.
  // Longest downtime in an exclusive handover; unlimited by default. If 1.5 times the node's
  // estimate of the gap exceeds this limit, the release waits for a maintenance window or `ota-node
  // apply`. A handover that exceeds the limit is rolled back and counts as a failure.
  maxPause: seconds(0, 3_600).orNull(),
  // A healthy node is not stopped if more than this many of its channel would then be unavailable,
  // for any reason. Without it, Upswell's own stops affect fewer than half, or a third in a public
  // network that needs several signatures. See docs/clusters.md.
  maxUnavailable: integer(1, 1_000).optional(),
  // A label of the nodes. `maxUnavailable`, which is then required, applies to each of the label's
  // values separately.
  groupBy: text(32, /^[a-z0-9][a-z0-9._-]*$/).optional(),
  // `bytes` selects the TCP proxy, which relays connections. `hold` selects the HTTP proxy, which
  // forwards requests. Both send them to `127.0.0.1:${PORT}`. The app then sees every client as
  // local: see docs/reference/proxies.md. With `containerPort`, the default is `bytes`.
  proxy: oneOf('off', 'bytes', 'hold').default('off'),
  // Peers whose forwarding headers the HTTP proxy passes on: addresses, CIDR blocks or `private`.
  // See docs/reference/proxies.md#the-http-proxy.
  trustedProxies: set(64, trustedProxy)
    .optional()
    .with({ default: ['private'] })
}).with({ dependencies: { groupBy: ['maxUnavailable'] } })

export const handover = handoverKeys.map(
  ({ 'x-upswell-default': suggested, ...keys }, field, { listen }) => {
    if (keys.maxUnavailable === undefined)
      field.refuse('groupBy', 'needs maxUnavailable', 'add "maxUnavailable": 1 beside it')
    const needsProxy = !field.has('proxy') && listen.some((entry) => 'containerPort' in entry)
    // The drain is part of the pause: leave half of it for the new version to start.
    const usualStallMs = Math.min(defaultStallMaxMs, (keys.maxPauseMs ?? Infinity) / 2)
    return {
      ...keys,
      proxy: needsProxy ? 'bytes' : keys.proxy,
      /** How long a drain may keep new clients waiting. */
      stallMaxMs: field.has('drainMax') ? keys.drainMaxMs : usualStallMs,
      // Packing or the suggestion has chosen the class, and the author has not changed it.
      ...(suggested === keys.class && { isDefault: true as const }),
      ...(field.has('warm') && { isWarmExplicit: true as const })
    }
  }
)

function checkPeers(peers: string, field: Field): string {
  const [, address = '', bits = '0'] = /^([\da-f:.]+)(?:\/(\d{1,3}))?$/i.exec(peers) ?? []
  const isIPv4 = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)\.){4}$/.test(`${address}.`)
  const isValid = isIPv4
    ? Number(bits) <= 32
    : Number(bits) <= 128 && URL.canParse(`http://[${address}]`)
  if (isValid || peers === 'private') return peers
  return field.fail(`expected an IP address, a CIDR block or "private", got "${peers}"`)
}

/** The path on which a tester's answer returns is kept a little longer than this. */
export const peerTestSecondsMax = 120

const peerTest = section('peerTest', {
  address: command, // Prints how to reach this node's app, in at most 1,024 bytes of text.
  // What a tester runs, with that text in `OTA_PEER`. It passes by exiting with 0. The text comes
  // from another machine, so quote and check it.
  run: command,
  timeout: seconds(1, peerTestSecondsMax).default(30) // Time limit of each of the two commands.
}).hint('for example: { "address": ["./address"], "run": ["./fetch"] }')

/** The default time limit is as long as the shortest measurement, so that a slow pass does not delay a rollout. */
export const verify = section('verify', {
  // What to run, with the placeholders, environment and user of `start`. Required without `peer`.
  // It passes by exiting with 0. For an image, it runs inside the app's container.
  run: command.optional(),
  timeout: seconds(1, 3_600).default(120), // Time limit, after which the command has failed.
  // A test that up to three members on the old version run against each upgraded node.
  peer: peerTest.optional()
})
  .hint('for example: { "run": ["./smoke-test"] }')
  .with({
    if: { required: ['peer'] },
    else: { required: ['run'] },
    dependencies: { timeout: ['run'] }
  })
  .map(({ run, timeoutMs, peer }, field, scope) => {
    const isPeerOnly = run === undefined && peer !== undefined
    if (isPeerOnly) field.refuse('timeout', 'needs verify.run', 'move it into verify.peer')
    const own = !isPeerOnly && { verify: { run: command.read(field.at('run'), scope), timeoutMs } }
    return { ...own, ...(peer && { peerTest: peer }) }
  })
