/** The suites of `npm run suite`, and the benchmarks of `npm run bench`. */

export interface Entry {
  readonly command: string
  readonly about: string
  /** Beyond a built checkout. */
  readonly needs: string
  /** Roughly, on two cores. */
  readonly takes: string
}

type Row = readonly [command: string, about: string, needs: string, takes: string]

const program = (path: string, flag = ''): string => `node ${flag}dist/test/${path}.js`
/** These limit their resident memory. The default young generation alone would take 64 MB of it. */
const collecting = (path: string): string => program(path, '--expose-gc --max-semi-space-size=8 ')
const runner = (args: string): string => `${program('support/run')} ${args}`

function entriesOf(rows: Readonly<Record<string, Row>>): Readonly<Record<string, Entry>> {
  return Object.fromEntries(
    Object.entries(rows).map(([name, [command, about, needs, takes]]) => [
      name,
      { command, about, needs, takes }
    ])
  )
}

const ci = "CI's programs"
const seededFiles =
  'access-histories client-matrix client-verdicts cron-rules gross-failure histories/lost-files histories/variables node/histories outdated-home own-files-histories worse-release subscribe/shared-swarm updater/online'

// prettier-ignore
export const suiteCatalog = entriesOf({
  acceptance: [program('e2e/acceptance/main'), 'real apps through good and bad releases', "npm, Debian's apps", 'hours'],
  age: [program('bench/age'), 'the limits of networks that have run for years', 'root', 'minutes'],
  all: [runner('--suite all'), 'lint, and every test file that is not opt-in', ci, 'over an hour'],
  artifact: [collecting('security/fuzz/main') + ' --of artifact', 'fuzzed patches, cores and manifests', '', 'minutes'],
  chaos: [program('e2e/chaos/main'), 'histories on real daemons', 'root, nftables', '25 minutes'],
  clusters: [program('e2e/clusters/main'), 'etcd, Redis and NATS keep their quorum', 'etcd, NATS, micromamba', 'hours'],
  compat: [`TEST_RELEASES=all ${runner('/compat/')}`, 'every released version beside this one', 'a full clone', 'about an hour'],
  containers: [program('e2e/containers/main'), 'real images, beside podman', 'root, Debian 12', 'about an hour'],
  crash: [program('e2e/crash/main'), 'a node is killed at every step of an upgrade', '', 'minutes'],
  defaults: [program('e2e/defaults/main'), 'real fleets with default timers', '', 'about an hour'],
  'demo-eras': [program('demo/eras/main'), 'a demonstration of eras', '', 'minutes'],
  'demo-params': [program('demo/params/main'), 'a demonstration of parameters', '', 'minutes'],
  e2e: [runner('--suite e2e'), 'real fleets and long simulations', ci, 'about an hour'],
  encoder: ['nodes=${OTA_OTHER_NODES:-$(scripts/install-other-nodes.sh)} && OTA_OTHER_NODES=$nodes ' + runner('artifact/compression'), 'packed bytes on several versions of Node', 'micromamba', 'minutes'],
  faults: [program('e2e/faults/main'), 'full disks, taken ports and power failures', 'root', 'about an hour'],
  gate: [runner('/rollout/ /evidence/ /sim/'), 'the tests of rollouts, evidence and the simulator', '', 'minutes'],
  histories: [program('e2e/histories/main'), '2,000 random histories of a fleet', '', 'hours'],
  install: [program('e2e/install/main'), 'the package, installed without the lockfile', 'npm', 'minutes'],
  long: [`TEST_DEATHS=12 ${runner('/long/')}`, 'long scenarios, and histories that once failed', '', 'about an hour'],
  mutants: [program('e2e/mutants/main'), 'planted faults, which the tests must find', '', 'about an hour'],
  'opt-in': [runner('--suite opt-in'), 'every opt-in suite in turn', '.ci/run --suite opt-in', 'many hours'],
  outages: [program('e2e/histories/outages-main'), '1,000 releases, each with an outage', '', 'about an hour'],
  packages: [program('e2e/machines/main'), 'the .deb and the archive under systemd', 'root, x64', 'hours'],
  platforms: [program('e2e/platforms/main'), 'Windows under Wine, and arm64 under QEMU', 'wine, micromamba', 'about an hour'],
  readings: [program('e2e/readings/main'), 'simulated chains, downloads and validators', '', 'about an hour'],
  seeded: [`TEST_SEEDS=all TEST_HISTORIES=20 TEST_COMMANDS=all ${runner(seededFiles)}`, 'seeded tests with all their seeds', '', 'about an hour'],
  siege: [program('security/flooding/main'), 'a simulated network with hostile peers', '', 'minutes'],
  slow: [runner('--suite slow'), 'the files that CI leaves out', ci, 'about 90 minutes'],
  swarm: [program('e2e/swarm/main'), 'many node processes on loopback', '', 'minutes'],
  trust: [collecting('security/fuzz/main'), '100,000 fuzzed statements and files', '', 'minutes'],
  wire: [collecting('security/fuzz/wire-main'), '100,000 malformed messages', '', 'minutes']
})

// prettier-ignore
export const benchmarkCatalog = entriesOf({
  age: [program('bench/age'), 'the cost of networks that have run for years', 'root', 'minutes'],
  commands: [program('bench/commands'), "every command and the library's calls, each beside its floor", 'zstd, micromamba', '10 minutes'],
  containers: [program('bench/containers'), "a container's network and handover, beside podman", 'root', 'minutes'],
  daemon: [program('bench/daemon-cpu'), "the daemon's CPU time in a rollout", '', 'minutes'],
  delta: [program('bench/delta'), 'the size of updates of real packages', 'npm', 'minutes'],
  gate: [program('bench/gate'), 'detection and false alarms, in simulation', '', 'up to hours'],
  handover: [program('bench/handover'), 'requests that an upgrade loses', '', 'minutes'],
  idle: [program('bench/idle'), 'the traffic of an idle node', 'root, nftables', 'minutes'],
  installations: [program('bench/installations'), 'rollouts to programs that are rarely online', '', 'minutes'],
  large: [program('bench/large'), 'a release of 10,000 files and 300 MB', '', 'minutes'],
  launcher: [program('bench/launcher'), 'the start of a tool that uses the updater', '', 'seconds'],
  library: [program('bench/library'), "the library's CPU time and memory, beside Pear's updater", 'npm', '5 minutes'],
  private: [program('bench/private'), 'private releases beside public ones', '', 'minutes'],
  proxy: [program('bench/proxy'), 'both proxies beside nginx', 'nginx, wrk', 'minutes'],
  release: [program('bench/release'), 'the time to publish and to install', 'zstd, umoci', 'minutes'],
  hotfix: [program('bench/hotfix'), 'the time and memory that urgent releases take', 'zstd, micromamba', 'minutes'],
  rest: [program('bench/rest'), 'the wake-ups and CPU time of an idle daemon and dashboard', '', '4 minutes'],
  scale: [program('bench/scale', '--max-old-space-size=6000 '), 'gossip in large simulated networks', '6 GB of memory', 'minutes'],
  spread: [program('bench/spread'), 'the distribution of a release to many nodes', 'root', 'minutes'],
  trust: [collecting('bench/trust'), 'the admission of statements', '', 'minutes']
})
