/** Wires a node together: deployer, store, network, control socket and mirrors. */
import { join } from 'node:path'
import { OtaError } from '../../../base/errors.ts'
import type { Disk } from '../../../base/ports.ts'
import type { Controlled } from '../../../control/api.ts'
import { ControlServer } from '../../../control/server.ts'
import type { LocalApp } from '../../../host/app/runspec.ts'
import { socketPath } from '../../../host/launcher/socket-path.ts'
import { Machine, type MachineOptions } from '../../../host/machine.ts'
import type { ReleaseFacts } from '../../../host/performer.ts'
import type { AppUser } from '../../../host/rights/user.ts'
import { runningOf } from '../../../gossip/versions/running.ts'
import { Said } from '../../../authority/said.ts'
import { Node } from '../../../node/node.ts'
import type { NodeOptions, NodeParts } from '../../../node/ports.ts'
import { Readings } from '../../../node/readings.ts'
import { releaseOf } from '../../../trust/belief/settle.ts'
import { fromName } from '../../../trust/names.ts'
import { VERSION } from '../../version.ts'
import { Bundles } from '../bundle/daemon.ts'
import { platform, shelfOf } from '../bundle/shelf.ts'
import type { Around } from '../around.ts'
import { controlledBy } from '../controlled.ts'
import { eraPorts, parkedBy } from '../eras/ports.ts'
import { zoneOffset } from '../config/zone.ts'
import { takerOf } from '../mirrors.ts'
import { machineView, type MachineNames } from '../machine.ts'
import { storeOf, wireOf, type Ground } from '../ground.ts'
import type { OwnView } from '../own/view.ts'
import { paramsChange } from '../params.ts'
import { unfitText } from '../unfit.ts'

export interface Opening {
  readonly own: <T extends { close(): unknown }>(thing: T) => T
  readonly local: LocalApp
  readonly end: (error: unknown) => void
  /** The app's user, an extra check for trees, and capability overrides. */
  readonly machine: Pick<MachineOptions, 'user' | 'check' | 'means'>
  /** Returns the self-update status. */
  readonly self: () => Promise<OwnView | null>
}

/** Opens a home's components in dependency order and returns its `Node`. */
export async function openParts(context: Ground, options: Opening): Promise<Node> {
  const { own, local, end: onFatal, self } = options
  const { clock, disk, log, home, authority, pool, identity, config, mirrors, join: networkJoin } = context
  const { user = null } = options.machine
  const readings = await Readings.open(disk, log, join(home, 'daemon', 'readings'))
  const deployer = new Machine(clock, disk, log, {
    ...options.machine,
    home,
    local: () => local,
    facts,
    release: (name) => releaseFacts(context, name),
    crashAfter: process.env['OTA_CRASH_AFTER_EDGE'],
    onMetric: (reading) => readings.add(reading, clock.wallMs()),
    parked: parkedBy(context),
    onLost: () => onFatal(new OtaError('INTERNAL', 'lost the connection to the launcher'))
  })
  own(deployer)
  await deployer.ready()
  const ownEvidence = await Said.open(disk, join(home, 'daemon', 'said'), {
    network: networkJoin.network,
    pair: identity.pair
  })
  const store = storeOf(context)
  const running = () => runningOf(authority.believed, node.runs())
  const wire = await wireOf(context, { running })
  const node: Node = new Node(
    { clock, disk, log },
    {
      unfitText: async (name) => await unfitText(name, { disk, home: deployer.home, local, facts }),
      authority,
      pool,
      said: ownEvidence,
      readings,
      ...deployerDeps(deployer),
      store,
      wire,
      ...(await localSources(config, disk)),
      eras: eraPorts(disk, deployer)
    },
    nodeOptions(context),
    onFatal
  )
  own(node)
  await node.ready()
  const storage = shelfOf(context, store, (bytes) => wire.publish(bytes))
  const onImported = async (names: readonly string[]) => await node.cameByFile(names)
  const bundles = new Bundles(storage, { channel: config.channel, came: onImported })
  const readDeployment = createDeploymentReader(disk, deployer, user)
  const params: Around['params'] = async (about, current) =>
    await paramsChange(disk, deployer.home, { about, running: current })
  const quit: Around['quit'] = async (quitOptions) => await deployer.quit(quitOptions)
  const callbacks = { machine: readDeployment, params, self, quit }
  const controlDeps = { clock, identity, authority, pool, store, wire, mirrors, ...callbacks }
  const control: Controlled = controlledBy(node, controlDeps, bundles)
  const server = new ControlServer(control, socketPath(join(home, 'run'), 'ctl.sock'))
  own(server)
  await server.ready()
  own(store)
  await store.ready()
  own(wire)
  await wire.ready()
  await node.attach()
  bundles.open()
  own(mirrors)
  await mirrors.ready()
  mirrors.follow(takerOf(context, wire))
  log('ready', { address: wire.address() ?? '', release: node.runs() })
  return node
}

function createDeploymentReader(disk: Disk, deployer: Machine, user: AppUser | null): Around['machine'] {
  const failures = () => deployer.failures.all
  const configFault = () => deployer.configFault
  const deps = { disk, home: deployer.home, user, launcherPid: process.ppid, configFault }
  return async (names: MachineNames) => await machineView({ ...deps, failures }, names)
}

/** Imported on demand, because only `[policy] build` needs it. */
async function loadSourceBuilder(disk: Disk): Promise<NonNullable<NodeParts['builder']>> {
  const { SourceBuilder } = await import('../../../host/source/builder.ts')
  return new SourceBuilder(disk)
}

/** The dependencies of the `Node` that the deployer provides. */
function deployerDeps(
  deployer: Machine
): Pick<NodeParts, 'machine' | 'responsibility' | 'lacksRoom' | 'roomText' | 'verify'> {
  return {
    machine: deployer,
    responsibility: () => deployer.responsibility,
    lacksRoom: async () => await deployer.lacksRoom(),
    roomText: async (release) => await deployer.roomText(release),
    verify: async (release) => await deployer.verify(release)
  }
}

/** The host properties that a release's requirements are checked against. */
export const facts = {
  platform: process.platform,
  arch: process.arch,
  node: process.versions.node,
  daemon: VERSION
}

function nodeOptions({ config, identity, join: networkJoin }: Ground): NodeOptions {
  const { policy } = config
  return {
    network: networkJoin.network,
    pair: identity.pair,
    membership: identity.membership,
    platform,
    channel: config.channel,
    tier: policy.tier,
    level: config.level,
    attest: policy.attest,
    windows: policy.windows,
    zone: zoneOffset,
    urgentWaits: policy.urgent === 'no',
    consent: policy.consent,
    refusesRestart: policy.shamRestart === 'no',
    jitterMs: policy.jitter ?? 0,
    daemon: VERSION,
    pids: { daemon: process.pid, launcher: process.ppid }
  }
}

function releaseFacts({ authority }: Ground, name: string): ReleaseFacts | null {
  const known = releaseOf(authority.believed, fromName(name))
  const found = known?.body.artifacts.find(
    (artifact) => artifact.platform === platform && artifact.component === ''
  )
  if (known === null || found === undefined) return null
  const { kind, policy } = known.body
  return { ...found, kind, needsShadow: policy.others.shadow === 'require' }
}

/** Local sources of trees: other homes, and building from source. */
async function localSources({ mirrors, policy }: Ground['config'], disk: Ground['disk']) {
  return { homes: mirrors.homes, builder: policy.build ? await loadSourceBuilder(disk) : null }
}
