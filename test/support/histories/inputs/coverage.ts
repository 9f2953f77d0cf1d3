/**
 * For each command and setting of the product: the events that play it, or the reason why it cannot
 * affect a rollout. `test/unit/histories/coverage.test.ts` compares these tables with the product's.
 *
 * The app, downloads and transport are simulated. A setting that reaches a rollout only through one of
 * them has the event of its effect, such as an app that fails to start or a node without peers.
 */
import type { Subscription } from '../../../../lib/library/subscribe/subscribe-types.ts'
import type { Updater, UpdaterOptions } from '../../../../lib/library/updater/types.ts'

export type Coverage =
  /** Events of the histories with inputs, or steps that every history can have. */
  | { readonly events: readonly string[] }
  /** An event of another seeded search, and the file below `test/support` that has it. */
  | { readonly file: string; readonly event: string }
  | { readonly reason: string }

type Table<Key extends string = string> = Readonly<Record<Key, Coverage>>

const by = (...events: string[]): Coverage => ({ events })
const inFile = (file: string, event: string): Coverage => ({ file, event })
const because = (reason: string): Coverage => ({ reason })

/** Gives each of the names, which are separated by commas, the same entry. */
function each(names: string, coverage: Coverage, prefix = ''): Table {
  return Object.fromEntries(names.split(', ').map((name) => [prefix + name, coverage]))
}

const onlyReads = because('It only reads, and prints what it finds.')
const onlyText = because('The text is stored and shown, and no decision reads it.')
const confirms = because('It only confirms the command, which is refused without it.')
const joins = by('join')
const restarts = by('quit')
const fails = by('failing settings')
const refuses = by('refusing settings')
const slows = by('slow settings')
const disconnects = by('no peers', 'partition')
const variables = (event: string): Coverage => inFile('histories/variables-world.ts', event)
const access = (event: string): Coverage => inFile('core/access-history.ts', event)
const updaters = (event: string): Coverage => inFile('histories/updaters/installation.ts', event)

/** A flag of a command that controls upgrades has a row of its own. */
export const nodeCommands: Table = {
  ...each('setup, run', by('join', 'channel', 'level', 'label', 'failing settings')),
  join: joins,
  'reset-identity': by('reset-identity'),
  daemon: by('quit --keep-app'),
  seed: by('restart-seeder'),
  check: by('check'),
  ...each('hold, unhold', by('hold')),
  'hold --until': by('hold --until'),
  ...each('hold --reason, vote --reason', onlyText),
  ...each('pin, unpin', by('pin')),
  ...each('skip, unskip', by('skip')),
  apply: by('apply'),
  'apply --now': by('apply --now'),
  'apply --skip-window': by('apply --skip-window'),
  'apply --force': by('apply --force'),
  vote: by('vote'),
  ...each('rollback, rollback --force, rollback --accept-loss', by('rollback')),
  'rollback --to': because('It can only make the command fail before it changes anything.'),
  ...each('restart, restart --force', by('restart')),
  'stop-run': by('stop-run'),
  keep: by('keep'),
  ...each('quit, uninstall', restarts),
  'quit --keep-app': by('quit --keep-app'),
  gc: by('gc'),
  'quarantine clear': by('quarantine clear'),
  ...each('gc --force, quarantine clear --force', confirms),
  label: by('label'),
  import: by('import'),
  export: by('import', 'mirror'),
  // A command can damage the app's data, or repair it.
  exec: fails,
  install: because('It writes a unit, and starts nothing.'),
  doctor: because('Its checks use temporary copies, and leave the home and the app alone.'),
  ...each('status, why, quarantine ls, history, logs, versions, metrics', onlyReads),
  ...each('verify, trust, config show, config check, version', onlyReads)
}

export const nodeSettings: Table = {
  name: onlyText,
  ...each('network, invite, slot', by('join', 'invite', 'reset-identity')),
  level: by('level'),
  channel: by('channel'),
  ...each(
    'args, user, capabilities, hostPorts, umask, env, envFile, listen, health',
    fails,
    'app.'
  ),
  ...each('command, allowActivate, allowContainer, processes, addresses', refuses, 'app.'),
  ...each('handover, stopTimeout, drain, linger', slows, 'app.'),
  ...each('startTimeout, healthInterval', by('failing settings', 'slow settings'), 'app.'),
  'policy.tier': by('tier'),
  'policy.attest': by('required attestations'),
  'policy.windows': by('windows'),
  'policy.urgent': by('urgent'),
  'policy.consent': by('consent'),
  'policy.approve': by('approve'),
  'policy.minAge': by('minAge'),
  'policy.jitter': by('jitter'),
  'policy.shamRestart': by('shamRestart'),
  'policy.status': by('status'),
  ...each('shadow, phoneHome', by('shadow', 'refusing settings'), 'policy.'),
  ...each('build, migrations', refuses, 'policy.'),
  'policy.strike': fails,
  'policy.shareFailures': because('It decides only whether signers may read failures and logs.'),
  'policy.peerTests': inFile('daemon/peer-faults.ts', 'declines'),
  ...each('host, port, tcp, peers, proxy, noProxy, bootstrap', disconnects, 'swarm.'),
  ...each('rendezvous, relay, relayThrough', disconnects, 'swarm.'),
  // At worst, no peer supplies the files.
  ...each('swarm.dataPort, swarm.seed, limits.upload, limits.seeds', by('no seeding')),
  'mirrors.urls': by('mirror'),
  'mirrors.homes': by('import'),
  ...each('memory, pids, nofile, disk', fails, 'limits.'),
  ...each('idle, idleWhileFailing', by('busy hook'), 'hooks.'),
  ...each('before, beforeWhen, dialect, timeout', by('busy hook', 'refusing settings'), 'hooks.'),
  // Their results are ignored, but they can run any command of the operator.
  ...each('available, after, finally', by('apply', 'hold', 'rollback'), 'hooks.'),
  // For the app's rollout, an update of the daemon is a restart of the daemon.
  ...each('network, invite, slot, level, channel, peers, mirrors', by('quit --keep-app'), 'self.')
}

const localOnly = because('It changes only files of this home, and publishes nothing.')
const changesDelivery = by('close-laptop', 'partition')

export const signerCommands: Table = {
  ...each('keys new, keys card, keys export, keys import, pack, try, rehearse', localOnly),
  ...each('keys list, trust show, review, verify, log, show, era show, env ls', onlyReads),
  ...each('logs, why, version', onlyReads),
  // While they run, they relay statements and reports.
  ...each('status, watch, nodes, dashboard, join, seed', by('open-laptop', 'close-laptop')),
  init: because('It creates the network, before which there is no rollout.'),
  'trust propose': by('trust propose', 'beacon', 'attest'),
  'trust rotate': by('trust rotate'),
  'trust revoke': by('trust revoke'),
  invite: by('invite'),
  rekey: access('#rekey'),
  revoke: by('revoke', 'replace-all'),
  release: by('release', 'release --now', 'release --fixes', 'release --floor', 'release --plan'),
  ...each('propose, commit', by('release', 'race')),
  promote: by('release'),
  rollback: by('rollback'),
  // The signatures that it adds make releases valid again.
  sign: by('trust revoke', 'trust rotate'),
  attest: by('attest', 'attest --dispute', 'plan with an attestation'),
  endorse: by('endorse'),
  'beacon run': by('beacon'),
  export: by('import', 'mirror'),
  ...each('env set, env import, env undo', variables("'set-bad'")),
  'env unset': variables("'unset'"),
  restart: by('restart all'),
  'stop-run': by('stop-run everywhere'),
  pause: by('pause'),
  abort: by('abort'),
  'abort --floor': by('abort --floor'),
  resume: by('resume'),
  'resume --lift': by('brake', 'attest --dispute'),
  'resume --exclude': by('resume --exclude'),
  'resume --wait': onlyReads,
  retire: by('retire'),
  ...each('widen, widen --to', by('widen --to')),
  'widen --all': by('widen --all'),
  ...each('brake, brake --for', by('brake')),
  ...each('era announce, era date, era cancel', by('era'))
}

/** The flags that several commands for the control of a rollout share. */
export const signerFlags: Table = {
  reason: onlyText,
  ...each('key, passphrase-fd, sign-with', because('It selects or opens the signing key.')),
  ...each('output, ask, again', because('It decides only how the signatures are collected.')),
  ...each('seeds, alone, timeout, reach, peers, bootstrap, host, port, invite', changesDelivery)
}

const observes = because('It only returns what the program already has.')

export const subscriptionMembers: Table<Exclude<keyof Subscription, symbol>> = {
  network: observes,
  ready: by('program closes'),
  on: by('program puts its turn off'),
  once: by('program puts its turn off'),
  releases: observes,
  params: observes,
  peers: observes,
  eras: observes,
  freshness: observes,
  notices: observes,
  runs: observes,
  count: by('era'),
  vote: by('program votes'),
  fetch: by('program puts its turn off', 'program is installed'),
  running: by('program goes back', 'program is installed'),
  failed: by('program reports a failure'),
  metric: by('program records a metric'),
  suspend: by('program suspends'),
  resume: by('program suspends'),
  close: by('program closes')
}

export const updaterMembers: Table<keyof Updater & string> = {
  current: observes,
  next: observes,
  url: observes,
  notices: observes,
  onNotice: observes,
  on: observes,
  confirm: updaters('isHelp'),
  fail: updaters('updater.fail('),
  apply: updaters('updater.apply('),
  metric: updaters('updater.metric('),
  check: updaters('updater.check('),
  update: updaters('updater.update('),
  paused: observes,
  pause: updaters('updater.pause('),
  resume: updaters('updater.resume('),
  skip: updaters('updater.skip('),
  unskip: updaters('updater.unskip('),
  restart: inFile('histories/updaters/urgent.ts', 'updater.restart('),
  close: updaters('updater.close(')
}

const installs = by('program is installed')
const losesPeers = by('program suspends')
const refusesRelease = by('program reports a failure', 'program puts its turn off')

/** The options of the updater include those of `subscribe`. */
export const libraryOptions: Table<keyof UpdaterOptions> = {
  network: installs,
  folder: installs,
  running: installs,
  invite: installs,
  slot: installs,
  channel: by('program changes its channel'),
  platform: by('program changes its platform'),
  eras: by('era'),
  name: onlyText,
  labels: onlyText,
  shareStatus: by('status'),
  shareFailures: because('It decides only whether signers may read failure messages.'),
  retryFailed: because('It only turns off a retry; unit/library/shared-rules has both values.'),
  allowDowngrade: because(
    'It only approves a release for this program, as `apply` does for a daemon.'
  ),
  relaunch: inFile('histories/updaters/urgent.ts', 'relaunch()'),
  runValidation: refusesRelease,
  ignoreActivate: refusesRelease,
  validate: refusesRelease,
  store: by('no seeding'),
  swarm: losesPeers,
  peers: losesPeers,
  bootstrap: losesPeers,
  host: losesPeers,
  port: losesPeers,
  signal: by('program closes'),
  log: because('It only receives events.'),
  version: updaters('reinstall'),
  bundled: updaters('reinstall'),
  installer: updaters('reinstall'),
  paused: updaters('updater.pause('),
  background: updaters('launchers'),
  timeoutMs: updaters('isOnline'),
  intervalMs: inFile('histories/updaters/audience.ts', '#timeIn')
}
