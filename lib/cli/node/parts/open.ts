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
  /** Whom the app runs as, and what else is asked of a tree. */
  readonly machine: Pick<MachineOptions, 'user' | 'check' | 'means'>
  /** Where the daemon itself comes from. */
  readonly self: () => Promise<OwnView | null>
}

/** Everything of one home, in the order in which it is needed; the conductor of it. */
export async function openParts(ground: Ground, opening: Opening): Promise<Node> {
  const { own, local, end, self } = opening
  const { clock, disk, log, home, authority, pool, identity, config, mirrors, join: told } = ground
  const { user = null } = opening.machine
  const readings = await Readings.open(disk, log, join(home, 'daemon', 'readings'))
  const machine = new Machine(clock, disk, log, {
    ...opening.machine,
    home,
    local: () => local,
    facts,
    release: (name) => factsOf(ground, name),
    crashAfter: process.env['OTA_CRASH_AFTER_EDGE'],
    onMetric: (reading) => readings.add(reading, clock.wallMs()),
    parked: parkedBy(ground),
    onLost: () => end(new OtaError('INTERNAL', 'the launcher is gone'))
  })
  own(machine)
  await machine.ready()
  const said = await Said.open(disk, join(home, 'daemon', 'said'), {
    network: told.network,
    pair: identity.pair
  })
  const store = storeOf(ground)
  const running = () => runningOf(authority.believed, node.runs())
  const wire = await wireOf(ground, { running })
  const node: Node = new Node(
    { clock, disk, log },
    {
      unfitText: async (name) => await unfitText(name, { disk, home: machine.home, local, facts }),
      authority,
      pool,
      said,
      readings,
      ...seenBy(machine),
      store,
      wire,
      ...(await waysOf(config, disk)),
      eras: eraPorts(disk, machine)
    },
    optionsOf(ground),
    end
  )
  own(node)
  await node.ready()
  const shelf = shelfOf(ground, store, (bytes) => wire.publish(bytes))
  const came = async (names: readonly string[]) => await node.cameByFile(names)
  const bundles = new Bundles(shelf, { channel: config.channel, came })
  const look = lookerAt(disk, machine, user)
  const params: Around['params'] = async (about, now) =>
    await paramsChange(disk, machine.home, { about, running: now })
  const quit: Around['quit'] = async (how) => await machine.quit(how)
  const seeing = { machine: look, params, self, quit }
  const around = { clock, identity, authority, pool, store, wire, mirrors, ...seeing }
  const control: Controlled = controlledBy(node, around, bundles)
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
  mirrors.follow(takerOf(ground, wire))
  log('ready', { address: wire.address() ?? '', release: node.runs() })
  return node
}

/** What holds the app of this machine, looked at when somebody asks. */
function lookerAt(disk: Disk, machine: Machine, user: AppUser | null): Around['machine'] {
  const failures = () => machine.failures.all
  const configFault = () => machine.configFault
  const seen = { disk, home: machine.home, user, launcherPid: process.ppid, configFault }
  return async (names: MachineNames) => await machineView({ ...seen, failures }, names)
}

/** Builds releases from their source; loaded where the operator asks for that. */
async function builderOn(disk: Disk): Promise<NonNullable<NodeParts['builder']>> {
  const { SourceBuilder } = await import('../../../host/source/builder.ts')
  return new SourceBuilder(disk)
}

/** What the conductor asks of the machine beside its commands. */
function seenBy(
  machine: Machine
): Pick<NodeParts, 'machine' | 'responsibility' | 'lacksRoom' | 'roomText' | 'verify'> {
  return {
    machine,
    responsibility: () => machine.responsibility,
    lacksRoom: async () => await machine.lacksRoom(),
    roomText: async (release) => await machine.roomText(release),
    verify: async (release) => await machine.verify(release)
  }
}

/** What a release may require of this machine. */
export const facts = {
  platform: process.platform,
  arch: process.arch,
  node: process.versions.node,
  daemon: VERSION
}

/** Who this node is, and what its operator set in the configuration. */
function optionsOf({ config, identity, join: told }: Ground): NodeOptions {
  const { policy } = config
  return {
    network: told.network,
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

function factsOf({ authority }: Ground, name: string): ReleaseFacts | null {
  const known = releaseOf(authority.believed, fromName(name))
  const found = known?.body.artifacts.find(
    (artifact) => artifact.platform === platform && artifact.component === ''
  )
  if (known === null || found === undefined) return null
  const { kind, policy } = known.body
  return { ...found, kind, needsShadow: policy.others.shadow === 'require' }
}

/** Where trees may come from beside the network. */
async function waysOf({ mirrors, policy }: Ground['config'], disk: Ground['disk']) {
  return { homes: mirrors.homes, builder: policy.build ? await builderOn(disk) : null }
}
