/** The schema and defaults of `ota-node.toml`. */
import * as v from 'valibot'
import { isDestination } from '../../core/records/ota-json/destination.ts'
import {
  duration,
  environment,
  hostPort,
  joinText,
  mirrorText,
  peers,
  probes,
  size,
  windows,
  trimmedString
} from './value-schemas.ts'

/** `name=tcp:host:port`, which overrides a listen address of `ota.json`. */
const listenSyntax = /^[a-z0-9][a-z0-9.-]*=tcp:.+:\d{1,5}$/
const listenText = v.pipe(
  v.string(),
  v.regex(listenSyntax, 'an address must be NAME=tcp:HOST:PORT, such as http=tcp:127.0.0.1:8080')
)
/** Compared literally with a release's destinations, so a malformed one would match nothing. */
const destination = v.pipe(
  v.string(),
  v.check(isDestination, 'a destination must be tcp:HOST:PORT, udp:HOST:PORT or udp:dht')
)
const integer = (min: number, max: number) =>
  v.pipe(
    v.number('the value must be a whole number'),
    v.integer('the value must be a whole number'),
    v.minValue(min, `the value must be at least ${min}`),
    v.maxValue(max, `the value must be at most ${max}`)
  )
const orNull = <T extends v.GenericSchema>(inner: T) => v.optional(v.nullable(inner), null)
const argv = v.pipe(v.array(v.string()), v.minLength(1, 'the command is empty'))
const checkPolicy = v.optional(v.picklist(['prefer', 'require', 'off']), 'prefer')
const portMax = 65_535
const channelName = v.pipe(
  v.string(),
  v.regex(/^[a-z0-9][a-z0-9.-]{0,31}$/, 'a channel may contain only a-z, 0-9, dots and dashes')
)

const nodeName = v.pipe(
  v.string(),
  v.trim(),
  v.regex(/^\P{C}+$/u, 'a name must be one line of text'),
  v.maxBytes(64, 'a name has at most 64 bytes')
)

const umaskMessage = 'a umask must be three octal digits in quotes, such as "027"'
const umask = v.pipe(v.string(umaskMessage), v.regex(/^0?[0-7]{3}$/, umaskMessage))

const app = v.strictObject({
  command: orNull(argv),
  // The app's user, as NAME or UID:GID. Requires a launcher that runs as root.
  user: orNull(trimmedString),
  // `activate` commands of data releases that run with the daemon's privileges, not the app user's.
  allowActivate: v.optional(v.array(trimmedString), []),
  // The capabilities, devices and host folders that a container image may ask for.
  allowContainer: v.optional(v.array(trimmedString), []),
  // Ports of the host's loopback interface that an isolated container may reach.
  hostPorts: v.optional(v.array(integer(1, 65_535)), []),
  umask: orNull(umask),
  env: v.optional(environment, {}),
  // NAME=value lines, merged into `env` when the configuration is read.
  envFile: orNull(trimmedString),
  listen: v.optional(v.array(listenText), []),
  // Allowlist of HOST:PORT addresses the launcher may bind. Unset allows any.
  addresses: orNull(v.array(v.string())),
  health: v.optional(probes, []),
  healthInterval: orNull(duration),
  handover: v.optional(v.picklist(['auto', 'overlap', 'exclusive', 'proxy']), 'auto'),
  startTimeout: orNull(duration),
  drain: orNull(duration),
  linger: orNull(duration)
})

const policy = v.strictObject({
  // 0 uses the certificate's tier. Other nodes see only that tier, so a node that picks a later one
  // is not counted.
  tier: v.optional(v.picklist([0, 1, 2]), 0),
  // Number of organisations that must attest a release. Applies if higher than the trust's.
  attest: v.optional(integer(0, 64), 0),
  // Build releases that include their source, and reject any that do not reproduce.
  build: v.optional(v.boolean(), false),
  windows: v.optional(windows, []),
  // With "no", urgent releases also wait for a maintenance window.
  urgent: v.optional(v.picklist(['yes', 'no']), 'yes'),
  consent: v.optional(v.picklist(['none', 'notify', 'ask']), 'none'),
  // Maximum random delay on this node, in addition to the release's.
  jitter: orNull(duration),
  shadow: checkPolicy,
  phoneHome: checkPolicy,
  // A plan may ask control nodes to restart. With "no", this node is left out of the comparison.
  shamRestart: v.optional(v.picklist(['yes', 'no']), 'yes'),
  // Destinations that are disallowed here even if a release declares them.
  strike: v.optional(v.array(destination), []),
  // Whether to gossip this node's status. "anonymous" omits its name and labels.
  status: v.optional(v.picklist(['on', 'anonymous', 'off']), 'on'),
  // Whether signers may fetch its failures with their output. "auto": in a private network.
  shareFailures: v.optional(v.picklist(['auto', 'on', 'off']), 'auto'),
  // Migrations cannot be overridden. With "refuse", a release that needs one is not installed.
  migrations: v.optional(v.picklist(['run', 'refuse']), 'run')
})

const swarm = v.strictObject({
  host: orNull(trimmedString),
  port: v.optional(integer(0, portMax), 0),
  // TCP port for data connections, which transfer releases with less CPU.
  dataPort: v.optional(v.union([v.literal('any'), v.literal('off'), integer(1, portMax)]), 'any'),
  peers: v.optional(peers, []),
  bootstrap: v.optional(
    v.union(
      [v.literal('public'), v.literal('none'), v.array(hostPort)],
      'bootstrap must be "public", "none" or a list of HOST:PORT'
    ),
    'public'
  ),
  rendezvous: v.optional(v.boolean(), false),
  relay: v.optional(v.boolean(), false),
  relayThrough: v.optional(peers, []),
  // Which trees to seed: all, about one in four, or none.
  seed: v.optional(v.picklist(['full', 'sparse', 'off']), 'full')
})

// Folders or URLs that serve the output of `ota-publish export --mirror`.
const mirrors = v.strictObject({
  urls: v.optional(v.pipe(v.array(mirrorText), v.maxLength(16)), []),
  // Other homes on this machine. A release found there is copied instead of downloaded.
  homes: v.optional(v.pipe(v.array(v.string()), v.maxLength(16)), [])
})

const limits = v.strictObject({
  // Upload limit for trees and patches, in bytes per second. Statements are never throttled.
  upload: orNull(integer(16_384, Number.MAX_SAFE_INTEGER)),
  // No more trees are prepared for seeding once this many bytes are stored.
  seeds: orNull(integer(0, Number.MAX_SAFE_INTEGER)),
  // Limits for the app. If `ota.json` also sets one, the lower value applies.
  memory: orNull(size),
  pids: orNull(integer(1, 4_194_304)),
  nofile: orNull(integer(16, 1_048_576)),
  disk: orNull(size)
})

// Operator commands that run before and after a version change, outside the sandbox.
const hooks = v.strictObject({
  dialect: v.optional(v.picklist(['upswell', 'mender', 'cosmovisor']), 'upswell'),
  before: orNull(argv),
  after: orNull(argv),
  timeout: v.optional(duration, '10m')
})

// The self-update network. Only its signers, not the app's, can release a daemon.
const self = v.strictObject({
  network: orNull(joinText),
  invite: orNull(trimmedString),
  slot: orNull(integer(0, portMax)),
  level: v.optional(v.picklist(['auto', 'stage', 'notify']), 'auto'),
  channel: v.optional(channelName, 'stable'),
  peers: v.optional(peers, []),
  mirrors: v.optional(v.pipe(v.array(mirrorText), v.maxLength(16)), [])
})

/** Unknown keys are errors. Every key has a default, so an empty file is valid. */
export const schema = v.strictObject({
  name: orNull(nodeName),
  network: orNull(joinText),
  invite: orNull(trimmedString),
  slot: orNull(integer(0, portMax)),
  level: v.optional(v.picklist(['auto', 'stage', 'notify']), 'auto'),
  channel: v.optional(channelName, 'stable'),
  app: v.optional(app, {}),
  policy: v.optional(policy, {}),
  swarm: v.optional(swarm, {}),
  mirrors: v.optional(mirrors, {}),
  limits: v.optional(limits, {}),
  hooks: v.optional(hooks, {}),
  self: v.optional(self, {})
})

/** Keys by section. The section "" is the top level. */
export const knownKeys: Readonly<Record<string, readonly string[]>> = {
  '': Object.keys(schema.entries),
  app: Object.keys(app.entries),
  policy: Object.keys(policy.entries),
  swarm: Object.keys(swarm.entries),
  mirrors: Object.keys(mirrors.entries),
  limits: Object.keys(limits.entries),
  hooks: Object.keys(hooks.entries),
  self: Object.keys(self.entries)
}

/** A node's configuration with defaults applied. Durations are in milliseconds. */
export type NodeConfig = v.InferOutput<typeof schema>
