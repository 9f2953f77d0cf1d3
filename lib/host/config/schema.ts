/** The schema and defaults of `ota-node.toml`. */
import * as v from 'valibot'
import { processNamePattern } from '../../core/records/ota-json/process-names.ts'
import { HOUR, MIB } from '../../core/base/units.ts'
import { isDestination } from '../../core/base/parse.ts'
import { capabilityNames } from '../sandbox/privileges/capabilities.ts'
import {
  duration,
  environment,
  hostPort,
  joinText,
  portInRange,
  mirrorText,
  peers,
  probes,
  relays,
  size,
  windows,
  trimmedString
} from './value-schemas.ts'

/** `name=tcp:host:port`, which overrides a listen address of `ota.json`. */
const listenSyntax = /^[a-z0-9][a-z0-9.-]*=tcp:.+:\d{1,5}$/
const listenText = v.pipe(
  v.string(),
  v.regex(listenSyntax, 'an address must be NAME=tcp:HOST:PORT, such as http=tcp:127.0.0.1:8080'),
  v.maxLength(512, 'the address is too long'),
  portInRange(0)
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

const memory = v.pipe(
  size,
  v.minValue(MIB, 'no program runs in less than 1 MiB; a number counts bytes, so write "512MiB"')
)

const processName = v.pipe(
  v.string(),
  v.regex(processNamePattern, 'a process name has lower-case letters, digits, "-" and "_"')
)

const capability = v.pipe(
  trimmedString,
  v.transform((name) => name.toUpperCase().replace(/^(?:CAP_)?/, 'CAP_')),
  v.check(
    (name) => capabilityNames.includes(name),
    'expected a Linux capability, such as "CAP_NET_ADMIN"'
  )
)

const umaskMessage = 'a umask must be three octal digits in quotes, such as "027"'
const umask = v.pipe(v.string(umaskMessage), v.regex(/^0?[0-7]{3}$/, umaskMessage))

/** The generated systemd unit waits this long, as for the longest `stop.timeout`. */
const stopTimeout = v.pipe(
  duration,
  v.check((ms) => ms <= HOUR, 'the value must be at most "1h"')
)

// Overrides or tightens the release's settings in docs/ota-json.md.
const app = v.strictObject({
  // Replaces `start`, as does `run -- COMMAND`. A release that lacks the command is not installed.
  command: orNull(argv),
  // Arguments that follow those of `start` or `command`. Placeholders are filled in.
  args: v.optional(v.array(v.string()), []),
  // The app's user, as NAME or UID:GID, instead of the daemon's. Needs a launcher that runs as
  // root.
  user: orNull(trimmedString),
  // Linux capabilities for that user, such as `["CAP_NET_ADMIN"]`. A change needs a restart.
  capabilities: v.optional(v.array(capability), []),
  // `activate` commands that run as the daemon's user, such as `["nginx -s reload"]`.
  allowActivate: v.optional(v.array(trimmedString), []),
  // The capabilities, devices and host folders that a container image may ask for.
  allowContainer: v.optional(v.array(trimmedString), []),
  // Loopback ports of the host that an isolated container may reach, besides the release's.
  hostPorts: v.optional(v.array(integer(1, 65_535)), []),
  // The release's processes that this node runs, where `web` is that of `start`. Empty means all.
  processes: v.optional(v.array(processName), []),
  umask: orNull(umask), // Three octal digits. Unset means 022.
  env: v.optional(environment, {}), // Extra environment variables. Placeholders are filled in.
  envFile: orNull(trimmedString), // A file of NAME=value lines, which are added to `env`.
  listen: v.optional(v.array(listenText), []), // Replaces public addresses: `NAME=tcp:HOST:PORT`.
  // HOST:PORT addresses that the launcher may bind. Unset allows any.
  addresses: orNull(v.array(v.string())),
  health: v.optional(probes, []), // Extra probes, written as in `ota.json`. All must pass.
  healthInterval: orNull(duration), // Used if shorter than the release's.
  // Overrides the release's handover, but cannot make an exclusive one overlap.
  handover: v.optional(v.picklist(['auto', 'overlap', 'exclusive', 'proxy']), 'auto'),
  // Replaces the release's time to become healthy. If it is longer, a release that hangs takes that
  // long to fail on this node.
  startTimeout: orNull(duration),
  // Time from the stop signal to SIGKILL, up to an hour. Used if longer than the release's.
  stopTimeout: orNull(stopTimeout),
  drain: orNull(duration), // Replaces `handover.drainMax`.
  linger: orNull(duration) // Replaces `handover.linger`.
})

// When this node upgrades, and what it discloses.
const policy = v.strictObject({
  // The number of stages by which this node upgrades later. Other nodes know only the tier in its
  // invite, so if this setting is higher, the node's reports do not count.
  tier: v.optional(v.picklist([0, 1, 2]), 0),
  // Number of organisations that must attest a release, if higher than the trust's.
  attest: v.optional(integer(0, 64), 0),
  // Build releases that include their source, and reject any that do not reproduce.
  build: v.optional(v.boolean(), false),
  // Maintenance windows, `{ days, start, length, tz }`. A window can cross midnight. If daylight
  // saving skips its `start`, it opens when the clock jumps. A window in an unknown time zone never
  // opens. Downloads and first installs ignore the windows.
  windows: v.optional(windows, []),
  // Whether urgent and critical releases bypass windows and jitter.
  urgent: v.optional(v.picklist(['yes', 'no']), 'yes'),
  // `ask` makes each release wait for `apply`.
  consent: v.optional(v.picklist(['none', 'notify', 'ask']), 'none'),
  // With `major`, a release of another major version waits for `apply`, as at the level `stage`. From
  // 0.18 to 0.19 is major too, and so is any label that is no version number.
  approve: v.optional(v.picklist(['none', 'major']), 'none'),
  // How long a release waits after this node first saw it, whatever its date and urgency. It does
  // not apply to a first install, or to `apply --now`.
  minAge: orNull(duration),
  // Longest random delay, besides the release's. It follows from the node key, so restarts keep it.
  jitter: orNull(duration),
  // The shadow run. If set, the stricter of this and the release's policy applies; otherwise the
  // release's.
  shadow: checkPolicy,
  phoneHome: checkPolicy, // As `shadow`, for the check for unexpected outgoing connections.
  // `no` declines to restart as a baseline node, and leaves that comparison.
  shamRestart: v.optional(v.picklist(['yes', 'no']), 'yes'),
  // Destinations to remove from a release's `network.expect`.
  strike: v.optional(v.array(destination), []),
  // Whether to gossip this node's status. `anonymous` omits its name and labels.
  status: v.optional(v.picklist(['on', 'anonymous', 'off']), 'on'),
  // Whether signers may read its failures and logs. `auto`: in a private network.
  shareFailures: v.optional(v.picklist(['auto', 'on', 'off']), 'auto'),
  // `off` takes no part in `verify.peer`, and tells no peer how the app's metrics have changed.
  peerTests: v.optional(v.picklist(['on', 'off']), 'on'),
  // With `refuse`, a release that migrates state is not installed.
  migrations: v.optional(v.picklist(['run', 'refuse']), 'run')
})

// Connections to peers.
const swarm = v.strictObject({
  host: orNull(trimmedString), // The IP address to listen on. Unset means all.
  // The UDP port, or 0 for any. A fixed port also fixes the swarm key.
  port: v.optional(integer(0, portMax), 0),
  // TCP port for release data. `off` uses the swarm connection, which takes more CPU.
  dataPort: v.optional(v.union([v.literal('any'), v.literal('off'), integer(1, portMax)]), 'any'),
  tcp: v.optional(integer(0, portMax), 0), // Accept peers on this TCP port. 0 is off.
  peers: v.optional(peers, []), // Static peers, `HOST:PORT#KEY` or `tcp://HOST:PORT#KEY`.
  proxy: orNull(trimmedString), // The HTTP proxy for TCP peers and mirrors; replaces `HTTPS_PROXY`.
  noProxy: orNull(trimmedString), // Replaces `NO_PROXY` if `proxy` is set.
  // The DHT: the public one, none, or the HOST:PORT addresses of its bootstrap nodes.
  bootstrap: v.optional(
    v.union(
      [v.literal('public'), v.literal('none'), v.array(hostPort)],
      'bootstrap must be "public", "none" or a list of HOST:PORT'
    ),
    'public'
  ),
  rendezvous: v.optional(v.boolean(), false), // Act as a bootstrap node.
  relay: v.optional(v.boolean(), false), // Relay connections for other nodes.
  relayThrough: v.optional(relays, []), // Relays to use, `HOST:PORT#KEY`.
  // Which releases this node serves in full. With `sparse`, one node in four serves each release.
  // Only `full` lets a node always repair its release without a peer.
  seed: v.optional(v.picklist(['full', 'sparse', 'off']), 'full')
})

// Sources of releases besides peers.
const mirrors = v.strictObject({
  // Up to 16 folders or URLs that serve the output of `ota-publish export --mirror`.
  urls: v.optional(v.pipe(v.array(mirrorText), v.maxLength(16)), []),
  // Up to 16 other homes on this machine. A release found there is copied and verified.
  homes: v.optional(v.pipe(v.array(v.string()), v.maxLength(16)), [])
})

// Limits for seeding, and for the app. If `ota.json` also sets one, the lower value applies.
const limits = v.strictObject({
  // Bytes per second of release data sent. Statements are never throttled.
  upload: orNull(integer(16_384, Number.MAX_SAFE_INTEGER)),
  // No more trees are prepared for seeding once this many bytes are stored.
  seeds: orNull(integer(0, Number.MAX_SAFE_INTEGER)),
  memory: orNull(memory), // The app's memory, such as "512MiB".
  pids: orNull(integer(1, 4_194_304)), // Its processes and threads.
  nofile: orNull(integer(16, 1_048_576)), // Its open files.
  disk: orNull(size) // Disk space for its hooks and shadow.
})

// The operator's commands around an upgrade. They run outside the jail, besides the release's.
const hooks = v.strictObject({
  // Exit codes: those of docs/reference/hooks.md, `mender` (21 retries) or `cosmovisor` (1 means no
  // hook, 31 retries).
  dialect: v.optional(v.picklist(['upswell', 'mender', 'cosmovisor']), 'upswell'),
  // Runs once for each new release, with `OTA_RELEASE`, `OTA_LABEL` and `OTA_NOTES`.
  available: orNull(argv),
  // Asked before every planned stop, while the app runs. Any exit but 0 means busy, and it is asked
  // again every minute.
  idle: orNull(argv),
  // Also asks `idle` before the upgrade of an app that has crashed or fails its probe, then every five
  // seconds. Otherwise such an app is upgraded without asking.
  idleWhileFailing: v.optional(v.boolean(), false),
  // Runs before an upgrade's handover and can cancel or delay it. If the schema changes, the state has
  // no writer.
  before: orNull(argv),
  // When `before` runs if the handover stops the app: while the app is `running`, or once it has
  // `stopped`. By default, at the moment at which it has run on this node so far.
  beforeWhen: orNull(v.picklist(['running', 'stopped'])),
  after: orNull(argv), // Runs after an upgrade's successful trial.
  // Undoes `before`. Runs once an app serves again, also after a rollback or a reboot, with
  // `OTA_OUTCOME`.
  finally: orNull(argv),
  timeout: v.optional(duration, '10m') // Time limit for each hook.
})

// The network that updates the daemon. Only its signers, not the app's, can release a daemon.
// Windows, consent, `minAge` and jitter from `[policy]`, and `hooks.available`, also apply to it.
const self = v.strictObject({
  network: orNull(joinText), // Its join string.
  invite: orNull(trimmedString), // Its invite file.
  slot: orNull(integer(0, portMax)), // The slot in that invite.
  level: v.optional(v.picklist(['auto', 'stage', 'notify']), 'auto'), // As the general `level`.
  channel: v.optional(channelName, 'stable'), // The release channel.
  peers: v.optional(peers, []), // As `swarm.peers`.
  mirrors: v.optional(v.pipe(v.array(mirrorText), v.maxLength(16)), []) // As `mirrors.urls`.
})

/**
 * A node's settings come from flags, `OTA_NODE_<SECTION>_<KEY>` variables, drop-ins named
 * `FILE.d/NN-NAME.toml`, and `ota-node.toml` or the file of `--config`, from highest to lowest
 * precedence. Every key is optional, and an unknown one is `CONFIG_INVALID`. `ota-node config show`
 * prints each value and its source. A drop-in named `since-0.32.toml` comes after the numbered ones,
 * and versions before 0.32 skip it. A drop-in with any other name is ignored with a warning.
 */
export const schema = v.strictObject({
  // Shown by `ota-publish nodes`. An enrolled node defaults to its host name.
  name: orNull(nodeName),
  network: orNull(joinText), // The join string.
  invite: orNull(trimmedString), // The invite file.
  slot: orNull(integer(0, portMax)), // The slot in that invite.
  // Automation level: `auto` installs, `stage` downloads and waits for `apply`, and `notify` only
  // reports. A release can lower it.
  level: v.optional(v.picklist(['auto', 'stage', 'notify']), 'auto'),
  channel: v.optional(channelName, 'stable'), // The release channel.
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
export type NodeConfig = v.InferOutput<typeof schema> & {
  /** The variables whose placeholders stay as they are, as the environment file says. */
  readonly app: { readonly literalEnv?: readonly string[] }
}
