/**
 * The rules for the list of problems: it names every connected server that has been failing or
 * behind for two minutes, and no server without a reason. The list is read as a new `status`
 * command would read it, without any effect on the history.
 */
import { toHex } from '../../../lib/core/base/bytes.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import { MINUTE } from '../../../lib/core/base/units.ts'
import type { Problem } from '../../../lib/core/problems/problem.ts'
import { fromZ32, toZ32 } from '../../../lib/core/trust/z32.ts'
import { problemsOf } from '../../../lib/publisher/fleet/snapshot.ts'
import { MemoryDisk } from '../core/memory-disk.ts'
import type { Checker } from './checker.ts'
import type { Cluster } from './cluster.ts'
import { OperatedApp } from './inputs/operated-app.ts'
import { MemberApp } from './member-app.ts'
import type { Host, Network } from './network.ts'
import { observerOf } from './publisher.ts'
import { Server } from './server.ts'

interface ProblemWorld {
  readonly network: Network
  readonly checker: Checker
  readonly cluster?: Cluster | null
  readonly traffic: number
  readonly isDatabaseDown: boolean
  count(state: string): void
}

interface Trouble {
  readonly what: string
  /** The trouble is the same for as long as these are. */
  readonly identity: readonly unknown[]
  readonly mayBePlanned?: true
}

interface Episode extends Trouble {
  readonly sinceMs: number
  /** Its age at which the list is next read. */
  dueMs: number
}

const listedAfterMs = 2 * MINUTE
/** The figure of a minute's errors is up to half a minute old. */
const clearedAfterMs = 2 * MINUTE
/** Reading the list is costly, so a fleet is asked only at one check in so many, unless one is due. */
const sampleEvery = 16

export class ProblemChecker {
  readonly #world: ProblemWorld
  readonly #episodes = new Map<Server, Episode>()
  readonly #troubledMs = new Map<Server, number>()
  /** When each server was last down or possibly unheard, so that a cluster may wait for it. */
  readonly #hinderedMs = new Map<Server, number>()
  #checks = 0

  constructor(world: ProblemWorld) {
    this.#world = world
  }

  async check(): Promise<void> {
    const { network, checker } = this.#world
    const { nowMs } = network
    for (const server of checker.online) this.#follow(server)
    for (const server of network.hosts.filter((host) => host instanceof Server)) {
      const isUnheard =
        server.peers.length < network.hosts.filter(({ process }) => process).length - 1
      const isBusy =
        server.wishes.obstacles.has('busy') ||
        (server.app instanceof MemberApp && server.app.busySinceMs !== null)
      const isIdle = isBusy || this.#world.cluster?.signers?.isIdle(server) === true
      if (!this.#episodes.has(server) && !isUnheard && !isIdle && network.lossEndMs < nowMs)
        continue
      this.#hinderedMs.set(server, nowMs)
    }
    // A publisher's home always knows a release.
    const viewer = network.hosts.find(
      ({ process, rightClockMs }) =>
        (process?.authority.trustState.releases.length ?? 0) > 0 && rightClockMs < nowMs
    )
    if (viewer === undefined || network.gridMs > 0) return
    const connected = [viewer, ...checker.knowledge.reachableSince(viewer, listedAfterMs)]
      .filter((host) => host instanceof Server)
      .filter(({ isMember }) => isMember)
    const due = connected.filter((server) => {
      const episode = this.#episodes.get(server)
      return episode !== undefined && nowMs - episode.sinceMs >= episode.dueMs
    })
    if (due.length === 0 && ++this.#checks % sampleEvery !== 0) return
    const problems = await readProblems(viewer, connected)
    for (const server of connected) {
      const listed = problems.find(({ node }) => node?.key === toZ32(server.key!))
      if (listed === undefined) await this.#checkUnlisted(server)
      else this.#checkListed(server, listed)
      const episode = this.#episodes.get(server)
      if (episode && due.includes(server)) episode.dueMs = 3 * (nowMs - episode.sinceMs)
    }
    if (problems.length === 0) this.#world.count('no problem is listed')
  }

  #follow(server: Server): void {
    const { nowMs } = this.#world.network
    const trouble = this.#troubleOf(server)
    if (trouble === null) return void this.#episodes.delete(server)
    this.#troubledMs.set(server, nowMs)
    const identity = [trouble.what, server.process, ...trouble.identity]
    const before = this.#episodes.get(server)
    if (before?.identity.every((part, index) => part === identity[index]) === true) return
    this.#episodes.set(server, { ...trouble, identity, sinceMs: nowMs, dueMs: listedAfterMs })
  }

  #troubleOf(server: Server): Trouble | null {
    const { checker, traffic, isDatabaseDown } = this.#world
    const { slots, routed, isDiskFull, pointer } = server.app
    const process = routed === null ? null : slots[routed]
    const release = checker.find(pointer?.release)
    if (isDiskFull) return { what: 'has a full disk', identity: [] }
    if (process?.status !== 'healthy') {
      const knowsRelease = server.process!.authority.trustState.releases.length > 0
      // A first install has 15 minutes for its release command.
      if (pointer === null && server.app instanceof OperatedApp && server.app.isMigrating)
        return null
      return knowsRelease ? { what: 'has no app', identity: [server.app.healthyStarts] } : null
    }
    const hasErrors = isDatabaseDown || checker.find(process.release)!.build.quality === 'errors'
    if (hasErrors && traffic > 0)
      return { what: 'fails requests', identity: [process, checker.outageEndMs] }
    const current = this.#inService(server)
    const isBehind = release !== undefined && current !== undefined && release.seq < current.seq
    // A delay that the operator has chosen, or a release for other nodes, is no problem.
    const isMeant = server.wishes.settings.minAge === undefined && current?.isRestricted === false
    if (!isBehind || !isMeant) return null
    return { what: `is behind ${current.seq}`, identity: [], mayBePlanned: true }
  }

  /** The newest release that has completed according to a server that runs it, and its peers. */
  #inService(server: Server) {
    const { checker, network } = this.#world
    const { knowledge } = checker
    const newer = checker.releases.slice(checker.releases.indexOf(checker.find(server.runs)!) + 1)
    return newer.findLast((release) => {
      if (release.isStopped || release.isDisputed) return false
      const peers = knowledge.reachableSince(server, knowledge.gossipMs)
      const users = peers.filter((peer) => peer instanceof Server && peer.runs === release.name)
      // A release that halts after a later one has replaced it is not announced as halted.
      const hex = toHex(fromZ32(release.name))
      if (server.process!.pool.finalVerdicts(hex).halted.length > 0) return false
      const hasSeen = (peer: Host): boolean =>
        knowledge.knows(peer, `${peer.name} saw ${release.name} complete`, network.nowMs)
      // A majority repeats the stages that a minority has completed, and is not behind meanwhile.
      // In an open network, where a minority's word may be forged, it repeats a small plan too.
      const isRepeated = release === checker.releases.at(-1) && (release.isStaged || checker.isOpen)
      if (isRepeated && checker.isFollowedByMost(release, [server, ...peers])) return false
      return users.length > 0 && users.every(hasSeen)
    })
  }

  async #checkUnlisted(server: Server): Promise<void> {
    const { checker, network } = this.#world
    const episode = this.#episodes.get(server)
    if (episode === undefined || network.nowMs - episode.sinceMs < listedAfterMs) return
    if (episode.mayBePlanned) {
      // The plan's random delay is no problem, if its end is known.
      const { first, nextAtMs } = await server.node!.why(null)
      if (first === 'jitter' && nextAtMs !== null) return
    }
    checker.fail('problems', `${server.name} ${episode.what}, and is not listed`)
  }

  #checkListed(server: Server, { kind, text, release }: Problem): void {
    const { checker, network } = this.#world
    this.#world.count(`problem ${kind}`)
    const subject = checker.find(release)
    const runs = checker.find(server.app.pointer?.release)
    const recentMs = network.nowMs - clearedAfterMs
    const hasFailed = subject?.failedOn.has(server) === true
    const isAnyHindered = network.hosts.some(
      (host) => host instanceof Server && (this.#hinderedMs.get(host) ?? 0) > recentMs
    )
    const hasAnyFailed = checker.online.some(
      ({ app }) => app !== server.app && app instanceof MemberApp && app.hasFailedSince(recentMs)
    )
    const reasons: Partial<Record<Problem['kind'], boolean>> = {
      // A fault may begin and end between two checks.
      errors: hasFailed && (checker.outageEndMs > recentMs || subject.build.quality === 'errors'),
      // A node that cannot roll back asks about the errors of an outage, until it has seen them end.
      resources: hasFailed && subject === runs && checker.outageEndMs > recentMs,
      'no-app':
        runs === undefined ||
        runs.lacksEra ||
        checker.releases.some(({ failedOn }) => failedOn.has(server)),
      doubt: hasFailed && subject === runs,
      regression: hasFailed && (!subject.isAborted || subject === runs),
      failed:
        // Its operator has rolled the release back, or the settings have refused it.
        (subject !== undefined &&
          (server.wishes.rejected.has(subject) || server.app.refused.has(subject.name))) ||
        (hasFailed && !subject.isAborted) ||
        (subject === runs && (hasFailed || runs?.isStopped === true)),
      disk: checker.releases.some(({ wasBlocked, seq }) => wasBlocked && seq > (runs?.seq ?? 0)),
      waiting: isAnyHindered,
      stalled: (this.#hinderedMs.get(server) ?? 0) > recentMs,
      quorum:
        network.hosts.filter(
          (host) =>
            host instanceof Server &&
            host.app instanceof MemberApp &&
            host.app.crashed.has(subject?.name)
        ).length > 1,
      canary: (isAnyHindered || hasAnyFailed) && subject === runs,
      behind: subject !== undefined && subject.seq >= (runs?.seq ?? 0) && subject !== runs
    }
    // The viewer may not have heard of an abort yet.
    const isUnheard =
      subject?.isAborted === true &&
      !checker.knowledge.knows(server, subject.fact('stopped'), recentMs)
    if (reasons[kind] === true || isUnheard || (this.#troubledMs.get(server) ?? 0) > recentMs)
      return
    checker.fail('false problem', `${server.name} is healthy, but is listed as ${kind}: ${text}`)
  }
}

async function readProblems(viewer: Host, servers: readonly Server[]): Promise<readonly Problem[]> {
  const process = viewer.process!
  const statuses = await Promise.all(
    servers.map(async (server) => ({ key: server.key!, ageMs: 0, report: await server.report() }))
  )
  const { pool, clock, authority, coverage, clockSkewMs } = process
  const passive = {
    pool,
    clock,
    authority,
    coverage,
    clockSkewMs,
    // The command would be a peer of the viewer.
    peers: () => [{ ...process.peers()[0]!, ready: true }],
    settled: () => true,
    startSyncRound: noop
  }
  return problemsOf(observerOf(passive, new MemoryDisk(), () => statuses).poll())
}
