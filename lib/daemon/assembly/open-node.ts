/** Wires a node together: deployer, store, network, control socket and mirrors. */
import { join, dirname } from 'node:path'
import { OtaError, orNull } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'
import { ControlServer } from '../../net/control/server.ts'
import { readOtaJson, type LocalApp } from '../../host/deploy/spec/runspec.ts'
import { blockingDisk } from '../../host/system/blocking-disk.ts'
import { appNodeVersion } from '../../host/sandbox/jail/app-node.ts'
import { socketPath } from '../../host/launcher/unix-socket.ts'
import { Deployer } from '../../host/deploy/deployer.ts'
import { dataFormatOfRules } from '../../core/records/authority/data-format.ts'
import { canMigrateDown } from '../../host/deploy/state/migrator.ts'
import { isRollbackPlan, type ReleaseFacts } from '../../host/deploy/install/file-executor.ts'
import { describeRunningRelease } from '../../net/gossip/versions/hello.ts'
import { OwnEvidenceLog } from '../../core/authority/own-evidence-log.ts'
import { MetricHistory } from '../../net/replica/metric-history.ts'
import { runsReleaseCommand } from '../../core/records/authority/pace-extension.ts'
import {
  admittedReleases,
  compareOrder,
  compareToInstalled
} from '../../core/trust/state/release-order.ts'
import { findStoredRelease } from '../../core/trust/state/derive-state.ts'
import { inBackground } from '../../core/base/resource.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import { VERSION } from '../../core/base/package-version.ts'
import { configuredOptions } from './configured-options.ts'
import type { Code } from '../../core/base/error-codes.ts'
import type { DeployerOptions } from '../../host/deploy/deployer-options.ts'
import type { TreeSource } from '../../host/deploy/repair/tree-repair.ts'
import type { GossipNetwork } from '../../net/gossip/gossip-network.ts'
import { findArtifact } from '../../core/records/authority/platforms.ts'
import { isPrivate } from '../../core/records/authority/privacy.ts'
import type { Artifact } from '../../core/records/authority/release.ts'
import { runners } from '../../host/deploy/runners/registry.ts'
import { equal, fromText } from '../../core/base/bytes.ts'
import type { ReleaseStore } from '../../net/feed/release-store.ts'
import { isReleaseName } from '../../core/records/current-pointer.ts'
import type { PartFault } from '../../core/records/node-faults.ts'
import { Node } from '../node/node.ts'
import { type VariablesPort, type NodeOptions, type NodeDeps } from '../node/dependencies.ts'
import { createBundleService } from '../bundles/bundle-service.ts'
import { platform, createHomeStorage } from '../bundles/home-storage.ts'
import type { ControlDeps } from '../control/deps.ts'
import { createControlHandlers } from '../control/handlers.ts'
import { createGroupPort } from './group-port.ts'
import { createMirrorReceiver } from './mirror-receiver.ts'
import { readDeploymentView } from '../status/deployment.ts'
import { readReleaseDetails } from '../status/release-details.ts'
import { isHookRunning } from '../../host/deploy/state/local-hook.ts'
import { readKills } from '../../host/launcher/logs.ts'
import {
  createNodeNetwork,
  createNodeStore,
  withMigratedHome,
  type DaemonContext
} from '../context/context.ts'
import type { SelfUpdateView } from '../status/self-update-view.ts'
import { findInviteCopies } from '../membership/invite-copies.ts'
import { checksFault } from '../status/broken-checks.ts'
import { createDiskCheck } from '../status/disk-check.ts'
import { noticeReleases } from './release-notices.ts'
import { publishStatus, sharesFailures } from '../status/publish-status.ts'
import { createServiceErrorSearch } from '../status/service-error.ts'
import { previewParamsChange } from '../status/app-params.ts'
import { explainIncompatibility } from '../status/incompatibility.ts'
import type { EraPorts } from '../node/eras/ports.ts'
import { suspendedAtStart } from '../node/eras/startup-check.ts'
import type { Own } from '../../net/replica/replication.ts'
import { VariablesStore } from '../../host/deploy/home/variables-store.ts'
import { ChannelVariables } from '../../host/deploy/spec/channel-variables.ts'
import { connectCoordinator, createCoordinator } from '../processes/open-coordinator.ts'
import type { ProcessCoordinator } from '../processes/process-coordinator.ts'
import { describeRestart } from '../processes/process-status.ts'
import { stopNamed } from '../processes/stop-runs.ts'
import { serveSigners } from '../remote/serve-signers.ts'
import { handoverStateOf } from '../node/variables-controller.ts'

export interface OpenNodeOptions {
  readonly own: Own
  readonly local: LocalApp
  readonly onFatal: (error: unknown) => void
  /** The app's user, an extra check for trees, and capability overrides. */
  readonly deployer: Pick<DeployerOptions, 'user' | 'check' | 'capabilities'>
  readonly configMistake?: ControlDeps['configMistake']
  readonly configWarnings?: ControlDeps['configWarnings']
  /** Returns the self-update status. */
  readonly self: () => Promise<SelfUpdateView | null>
  /** Awaited once the app has been started, if there is one, and before the network opens. */
  readonly beforeNetwork?: (hasApp: boolean) => Promise<void>
  /** Asked while closing: whether the whole node stops in order, and not only this daemon. */
  readonly isShutdown?: () => boolean
  /** The home's app is the daemon itself. */
  readonly isSelfUpdate?: boolean
}

/** Opens a home's components in dependency order and returns its `Node`. */
export async function openNode(found: DaemonContext, options: OpenNodeOptions): Promise<Node> {
  const { own, local, onFatal } = options
  const context = await withMigratedHome(found, local)
  const { clock, disk, log, home, authority, pool, identity, config } = context
  const readings = await MetricHistory.open(disk, log, join(home, 'daemon', 'readings'))
  const store = createNodeStore(context, {
    opensLate: true,
    onVerified: (tree) => deployer.noteVerified(tree)
  })
  const { promise: opened, resolve: onOpened } = Promise.withResolvers<void>()
  // A daemon release runs on the daemon's Node.
  const facts = options.isSelfUpdate ? hostFacts : { ...hostFacts, node: appNodeVersion() }
  const source = createRepairSource(context, store, opened)
  const stored = await VariablesStore.open({ ...context, channel: config.channel })
  const variables = new ChannelVariables(stored.memory)
  const deployer = createDeployer(context, { ...options, facts, variables }, readings, source)
  const processes = createCoordinator(context, deployer)
  await own(deployer).ready()
  const ownEvidence = await OwnEvidenceLog.open(disk, join(home, 'daemon', 'said'), {
    network: context.join.network,
    pair: identity.pair
  })
  const running = () => describeRunningRelease(authority.trustState, node.runs())
  const gossip = await createNodeNetwork(context, { running, retriesPorts: true })
  const node: Node = new Node(
    { clock, disk, log },
    {
      explainIneligible: async (name) =>
        await explainIncompatibility(name, { disk, home: deployer.home, local, facts }),
      authority,
      pool,
      ownEvidence,
      readings,
      ...deployerDeps(deployer, context),
      ...faultDeps(context, deployer, processes, () => node.runs()),
      canMigrateDown: async (pointer) => await canMigrateDown(disk, deployer.home, pointer),
      checkDisk: createDiskCheck(context),
      partFaults: () => [...deployer.appFaults, ...partFaults(context, store, gossip, deployer)],
      alarms: () => hostAlarms(deployer, gossip),
      store,
      gossip,
      homes: config.mirrors.homes,
      builder: config.policy.build ? await loadSourceBuilder(disk) : null,
      variables: options.isSelfUpdate ? undefined : variablesPort(stored, local, deployer),
      ...(options.isSelfUpdate ? {} : memberPorts(context, gossip, deployer)),
      eras: createEraAdapter(disk, deployer)
    },
    nodeOptions(context, options),
    onFatal
  )
  await own(node).ready()
  const parts = { node, deployer, store, gossip, opened, processes }
  const server = createControlServer(context, options, parts)
  await own(server).ready()
  await own(store).ready()
  await options.beforeNetwork?.(node.runs() !== null)
  await joinNetwork(context, options, parts)
  // Owned again, so that its downloads end before the store closes.
  own(deployer.repair)
  onOpened()
  if (gossip.tcpAddress() !== null) log('tcp-listening', { address: gossip.tcpAddress() })
  log('ready', { address: gossip.address() ?? '', release: node.runs() })
  return node
}

interface NodeParts {
  readonly node: Node
  readonly deployer: Deployer
  readonly store: ReleaseStore
  readonly gossip: GossipNetwork
  readonly opened: Promise<void>
  readonly processes: ProcessCoordinator
}

/** Opens the gossip, and everything that answers peers or mirrors. */
async function joinNetwork(
  context: DaemonContext,
  options: OpenNodeOptions,
  { node, deployer, gossip, processes }: NodeParts
): Promise<void> {
  const [{ own }, { mirrors }] = [options, context]
  await own(gossip).ready()
  own({ close: followWithdrawals(context, node, deployer) })
  await node.attach()
  own({ close: () => node.leave() })
  own(noticeReleases(context, () => node.runs()))
  own({ close: () => options.isShutdown?.() === true && gossip.status.leave() })
  connectCoordinator(processes, context, gossip)
  own(publishStatus({ ...context, processes }, node, gossip, deployer))
  if (!options.isSelfUpdate) own(serveSigners(context, gossip, deployer))
  await own(mirrors).ready()
  mirrors.follow(createMirrorReceiver(context, gossip))
}

function createControlServer(
  context: DaemonContext,
  { self, local, configMistake, configWarnings, deployer: { user = null } }: OpenNodeOptions,
  parts: NodeParts
): ControlServer {
  const { disk, home, config } = context
  const { node, deployer, store, gossip, opened } = parts
  const storage = createHomeStorage(context, store, (bytes) => gossip.publish(bytes))
  const bundles = createBundleService(storage, {
    channel: config.channel,
    opened,
    onImport: (done) => deployer.repair.trees?.pauseUntil(done),
    onImported: (names) => node.onImported(names)
  })
  const deps: ControlDeps = {
    ...context,
    store,
    gossip,
    self,
    configMistake,
    configWarnings,
    isHookRunning,
    kills: () => readKills(home),
    hasOwnArguments: context.config.app.args.length > 0,
    stopTimeoutMs: local.stopTimeoutMs,
    details: async (release, since) => {
      const { trustState } = context.authority
      const treeOf = (name: string): string => deployer.home.tree(name)
      const { manifestOf } = deployer
      return await readReleaseDetails({ disk, trustState, treeOf, manifestOf }, release, since)
    },
    traffic: deployer.traffic,
    inviteFiles: () => findInviteCopies(context),
    machine: async (names) => ({
      ...(await readDeploymentView(disk, deployer, user, names)),
      ...parts.processes.view
    }),
    params: (release, running) => previewParamsChange(disk, deployer.home, { release, running }),
    stopRuns: async (name) => await stopNamed(context, deployer, name),
    restart: async () => {
      await deployer.settings.restart()
      return describeRestart(deployer.furtherProcesses.spec)
    },
    quit: (quitOptions) => deployer.quit(quitOptions)
  }
  const handlers = createControlHandlers(node, deps, bundles)
  return new ControlServer(handlers, socketPath(join(home, 'run'), 'ctl.sock'))
}

function createDeployer(
  context: DaemonContext,
  options: OpenNodeOptions & {
    readonly facts: typeof hostFacts
    readonly variables: ChannelVariables
  },
  readings: MetricHistory,
  source: TreeSource
): Deployer {
  const { clock, disk, log, home } = context
  const { local, onFatal } = options
  return new Deployer(clock, disk, log, {
    treeDisk: blockingDisk(),
    ...options.deployer,
    runners,
    home,
    source,
    local: () => local,
    variables: options.variables,
    facts: options.facts,
    isSelfUpdate: options.isSelfUpdate,
    release: (name) => releaseFacts(context, name),
    crashAfter: process.env['OTA_CRASH_AFTER_EDGE'],
    onMetric: (reading) => readings.add(reading, clock.wallMs()),
    suspended: createEraStartupCheck(context),
    onLost: () => onFatal(new OtaError('INTERNAL', 'lost the connection to the launcher'))
  })
}

/** A daemon also reports old halts when it starts. Those before the running release are skipped. */
function followWithdrawals(
  { authority }: DaemonContext,
  node: Node,
  deployer: Deployer
): () => void {
  const bodyOf = (name: unknown) =>
    typeof name === 'string'
      ? findStoredRelease(authority.trustState, fromZ32(name))?.body
      : undefined
  return node.onEvent((event, { release }) => {
    if (event !== 'halted') return
    const [halted, running] = [bodyOf(release), bodyOf(node.runs())]
    if (halted === undefined || running === undefined || compareToInstalled(halted, running) <= 0)
      return
    deployer.fileTimes.onWithdrawn(String(release)).catch(inBackground)
  })
}

const dataAlarms = { persist: 'DISK_MISSING', state: 'STATE_UNUSABLE' } as const

function partFaults(
  { mirrors }: DaemonContext,
  { openError }: ReleaseStore,
  { ports }: GossipNetwork,
  { persistDisk }: Deployer
): readonly PartFault[] {
  const part = persistDisk.faultyPart
  const disk = part === null ? [] : [{ part, number: 0, code: dataAlarms[part] }]
  const cache = openError === null ? [] : [{ part: 'cache', number: 0, code: openError.code }]
  return [...disk, ...cache, ...ports.faults, ...mirrors.faults]
}

function hostAlarms(
  { repair, folders, persistDisk }: Deployer,
  { status }: GossipNetwork
): readonly Code[] {
  const codes: Code[] = repair.trees?.isPending === true ? ['BAD_TREE'] : []
  if (folders.written.paths.length > 0) codes.push('NOT_PERSISTED')
  if (persistDisk.faultyPart !== null) codes.push(dataAlarms[persistDisk.faultyPart])
  return status.hasClone ? [...codes, 'SLOT_CLASH'] : codes
}

/** Imported on demand, because only `[policy] build` needs it. */
async function loadSourceBuilder(disk: Disk): Promise<NonNullable<NodeDeps['builder']>> {
  const { SourceBuilder } = await import('../../host/builder/source-builder.ts')
  return new SourceBuilder(disk)
}

/** How the node learns what is wrong with its app's processes, checks and services. */
function faultDeps(
  context: DaemonContext,
  deployer: Deployer,
  processes: ProcessCoordinator,
  running: () => string | null
) {
  const { clock, authority } = context
  return {
    scheduledJobs: () => processes.jobs,
    processFaults: () => ({
      ...processes.faults,
      ...deployer.folders.command.fault,
      ...deployer.copies.fault,
      ...checksFault(deployer, authority.trustState, running())
    }),
    findServiceError: createServiceErrorSearch({
      clock,
      home: context.home,
      mask: deployer.mask,
      mayNamePort() {
        const { trust } = authority.trustState
        return trust !== null && sharesFailures(context.config.policy, trust.body)
      }
    })
  } satisfies Partial<NodeDeps>
}

/** The dependencies of the `Node` that the deployer provides. */
function deployerDeps(deployer: Deployer, { disk }: DaemonContext) {
  return {
    deployer,
    async readDataFormat(release) {
      const ota = await orNull(() => readOtaJson(disk, deployer.home.tree(release)))
      return ota && dataFormatOfRules(ota.state)
    },
    traffic: deployer.traffic,
    verifyCommand: deployer.folders.verifyCommand,
    responsibility: () => deployer.responsibility,
    mustStopFirst: async () => await deployer.mustStopFirst(),
    hasFoundHostFault: (release) =>
      deployer.failures.all.some((one) => one.release === release && one.fault !== undefined),
    findOwnFiles: async (release) => await deployer.writes.recheck(release),
    needsReleaseCommand: async (op, release) =>
      (await deployer.services.isCheckDue(op, release)) ||
      (await deployer.folders.command.isDue(op, release)),
    describeDiskShortfall: async (release) => await deployer.describeDiskShortfall(release),
    verify: async (release) => await deployer.verify(release)
  } satisfies Partial<NodeDeps>
}

/** How the node asks other members about its app. */
function memberPorts(
  context: DaemonContext,
  gossip: GossipNetwork,
  deployer: Deployer
): Pick<NodeDeps, 'group' | 'peers'> {
  const exchange = context.config.policy.peerTests === 'on' ? gossip.remote.peerTests : null
  return {
    group: createGroupPort(context, gossip, deployer),
    peers: {
      random: context.random,
      exchange,
      commands: deployer.folders.peerCommands,
      unread: (release) => deployer.traffic.faults.of(release)
    }
  }
}

function variablesPort(
  store: VariablesStore,
  { env }: LocalApp,
  deployer: Deployer
): VariablesPort {
  return {
    store,
    own: env,
    apply: (variables) => deployer.assignVariables(variables),
    handover: () => handoverStateOf(deployer.settings.view),
    async lastFailure(release) {
      const { failures, settings } = deployer
      await failures.settled()
      return settings.view.failure ?? failures.all.findLast((one) => one.release === release)
    }
  }
}

/** The host properties that a release's requirements are checked against. */
export const hostFacts = {
  platform: process.platform,
  arch: process.arch,
  node: process.versions.node,
  daemon: VERSION
}

function nodeOptions(
  { clock, config, identity, join: networkJoin }: DaemonContext,
  { isSelfUpdate = false }: OpenNodeOptions
): NodeOptions {
  return {
    network: networkJoin.network,
    pair: identity.pair,
    membership: identity.membership,
    keyring: identity.keyring,
    platform,
    ...configuredOptions(config),
    daemon: VERSION,
    selfStartedMs: isSelfUpdate ? clock.steadyMs() : null,
    pids: { daemon: process.pid, launcher: process.ppid }
  }
}

function releaseFacts(
  { authority }: DaemonContext,
  name: string
): (ReleaseFacts & Artifact) | null {
  const known = findStoredRelease(authority.trustState, fromZ32(name))
  const found = findArtifact(known?.body.artifacts ?? [], platform)
  if (known === null || found === null) return null
  const { kind, policy, channel } = known.body
  const admitted = admittedReleases(authority.trustState, channel)
  const hasLaterCommand = admitted.some(
    ({ body }) => compareOrder(body, known.body) > 0 && runsReleaseCommand(body.policy)
  )
  const earlier = admitted.findLast(
    ({ body }) =>
      compareOrder(body, known.body) < 0 &&
      body.artifacts.some(({ treeDigest }) => equal(treeDigest, found.treeDigest))
  )
  // The target of a rollback can be older than every release that this node still has.
  const { epoch, seq } =
    earlier?.body ?? (isRollbackPlan(policy) ? { epoch: 0, seq: 0 } : known.body)
  const origin = { channel, epoch, seq }
  const flags = {
    hasLaterCommand,
    isPrivate: isPrivate(known.body),
    fixes: known.body.fixes !== null
  }
  return { ...found, kind, policy, origin, ...flags }
}

/** Maps the states in the `eras` file to control stream messages. */
const messageNames: Readonly<Record<string, string>> = {
  announced: 'era',
  dated: 'era-date',
  active: 'era-active',
  off: 'era-off'
}

/**
 * A release lists its supported eras in `ota.json`. Counters and changes travel on the control
 * stream. The home's `eras` file has the full list, for apps that just started or use no stream.
 */
function createEraAdapter(disk: Disk, deployer: Deployer): EraPorts {
  const { home } = deployer
  const path = join(home.path, 'eras')
  return {
    supportedBy: async (release) => await readSupportedEras(disk, home.tree(release)),
    counters: async () => {
      const { slots, routed } = await deployer.view()
      const [first, second] = routed === 'b' ? [slots.a, slots.b] : [slots.b, slots.a]
      return { ...first?.word?.counters, ...second?.word?.counters }
    },
    notifyApp: async (list, changes) => {
      await disk.writeDurable(`${path}.new`, fromText(list.map((line) => `${line}\n`).join('')))
      // The app may run as another user, and era names are not secret.
      await disk.chmod(`${path}.new`, 0o644)
      await disk.rename(`${path}.new`, path)
      for (const line of changes) {
        const [state = '', ...rest] = line.split(' ')
        await deployer.notifyApps(`OTA=${messageNames[state] ?? 'era'}:${rest.join(' ')}`)
      }
    }
  }
}

/** Returns the eras a release supports, or null if its `ota.json` is unreadable. */
async function readSupportedEras(disk: Disk, tree: string): Promise<readonly string[] | null> {
  return (await orNull(() => readOtaJson(disk, tree)))?.eras ?? null
}

/** Creates the startup check that keeps a release from running in an era it does not support. */
function createEraStartupCheck(context: DaemonContext): NonNullable<DeployerOptions['suspended']> {
  const { authority, clock, disk, home } = context
  const supportedBy = (name: string) => readSupportedEras(disk, join(home, 'versions', name))
  return async (notes, releases) => {
    const facts = { trustState: authority.trustState, nowMs: clock.wallMs(), supportedBy }
    return await suspendedAtStart(notes, releases, facts)
  }
}

/**
 * Fetches a tree from the store, peers or mirrors, reusing every intact local chunk. The release is
 * installed already, so no rollout condition applies.
 */
function createRepairSource(
  context: DaemonContext,
  store: ReleaseStore,
  opened: Promise<void>
): TreeSource {
  const { disk, home } = context
  return async (release, into, signal) => {
    await opened
    const artifact = releaseFacts(context, release)
    if (artifact === null) throw new OtaError('INCOMPLETE', 'the release statement is missing')
    const names = (await disk.list(`${home}/versions`)).filter(isReleaseName)
    const reuse = names.map((name) => `${home}/versions/${name}`)
    await disk.makeFolder(dirname(into))
    await store.fetchTree(artifact, { into, reuse, signal })
  }
}
