/** What people read, made by the functions that the commands use. Reading changes no history. */
import { formatPlainStatus } from '../../../../lib/cli/node/views/plain-status.ts'
import { forOperator, withoutSignersAdvice } from '../../../../lib/cli/node/views/operator-hints.ts'
import { statusLines } from '../../../../lib/cli/publish/commands/status.ts'
import { approvalRows } from '../../../../lib/cli/publish/output/rollout.ts'
import { fleetLines, plainLayout } from '../../../../lib/cli/publish/output/rollout-screen.ts'
import { commandLines } from '../../../../lib/cli/shared/command-rows.ts'
import type { CommandContext } from '../../../../lib/cli/shared/program.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import type { Outlook, Problem } from '../../../../lib/core/problems/problem.ts'
import {
  decodeStatusReport,
  encodeStatusReport,
  type StatusReport
} from '../../../../lib/core/records/status-report.ts'
import { toShortZ32 } from '../../../../lib/core/trust/z32.ts'
import { ownOutlook } from '../../../../lib/daemon/status/own-outlook.ts'
import { ownProblems, refusedReleases } from '../../../../lib/daemon/status/own-problems.ts'
import { buildFleetReport } from '../../../../lib/daemon/status/publish-status.ts'
import { withRouteAliases, withRouteNames } from '../../../../lib/net/gossip/status/route-names.ts'
import type { KnownStatus } from '../../../../lib/net/gossip/status/status-table.ts'
import type { RolloutObserver } from '../../../../lib/publisher/fleet/rollout-observer.ts'
import { takeSnapshot } from '../../../../lib/publisher/fleet/snapshot.ts'
import {
  rolloutVerdict,
  type RolloutVerdict
} from '../../../../lib/publisher/release/rollout-result.ts'
import type { FleetSnapshot } from '../../../../lib/publisher/fleet/types.ts'
import { MemoryDisk } from '../../core/memory-disk.ts'
import { observerOf } from '../publisher.ts'
import type { Server } from '../server.ts'
import type { Screen, WordsWorld } from './types.ts'

const plainOutput = { out: { id: toShortZ32, completeHints: String } } as unknown as CommandContext

/** The names of routes travel in a record of their own, but in the same encoding. */
function transmit(sent: StatusReport): StatusReport {
  const received = decodeStatusReport(encodeStatusReport(sent))
  return withRouteNames(received, received.routeNames)
}

function alternativesOf(all: readonly Problem[], outlook: Outlook | undefined): readonly string[] {
  const problems = all.filter(({ explainedBy }) => explainedBy === undefined)
  return commandLines({ outlooks: outlook ? [outlook] : [], problems }, () => false)
}

type ScreenWorld = Pick<WordsWorld, 'nodes' | 'isPrivate' | 'network' | 'team'>

export class Screens {
  readonly #world: ScreenWorld
  readonly #reports = new Map<Server, { readonly report: StatusReport; readonly atMs: number }>()
  #observer: RolloutObserver | null = null
  /** What the publisher's commands have rendered in the last `read`, and the result of `--wait`. */
  last: { readonly fleet: FleetSnapshot; readonly verdict: RolloutVerdict | null } | null = null

  constructor(world: ScreenWorld) {
    this.#world = world
  }

  /** The last report of each node, as the publisher has received it. */
  get statuses(): readonly KnownStatus[] {
    const { nowMs } = this.#world.network
    return [...this.#reports].map(([{ key }, { report, atMs }]) => ({
      key: key!,
      ageMs: nowMs - atMs,
      report
    }))
  }

  /** The publisher's view as of the last `read`. */
  get observer(): RolloutObserver {
    return this.#observer!
  }

  async read(): Promise<readonly Screen[]> {
    const screens: Screen[] = []
    for (const server of this.#world.nodes)
      if (server.node !== null) screens.push(...(await this.#readNode(server)))
    return [...screens, ...this.#readPublisher()]
  }

  async #readNode(server: Server): Promise<readonly Screen[]> {
    const { isPrivate, network } = this.#world
    const { authority, pool, clock } = server.process!
    const node = server.node!
    const [status, why] = [await node.status(), await node.why(null)]
    const own = buildFleetReport({ status, why, name: server.name, failures: [] })
    const sent = {
      ...own,
      pace: node.pace,
      figures: node.figures,
      group: node.group,
      sharesFailures: isPrivate
    }
    const report = transmit(isPrivate ? withRouteAliases(sent, server.key!, String) : sent)
    this.#reports.set(server, { report, atMs: network.nowMs })
    const fleet = { trustState: authority.trustState, pool, nowMs: clock.wallMs() }
    const known = { ...status, problems: ownProblems(status, own, fleet) }
    const outlook = ownOutlook(known, {
      trustState: fleet.trustState,
      view: node.rolloutView,
      report: sent,
      members: this.statuses.filter(({ key }) => pool.memberOf(key) !== null)
    })
    const view = forOperator({
      ...known,
      ...(outlook && { outlook }),
      slot: null,
      refusedReleases: refusedReleases([why]),
      ...(!isPrivate && { isPublic: true })
    })
    const advise = (line: string): string => (isPrivate ? line : withoutSignersAdvice(line))
    const lines = formatPlainStatus(view, fleet.nowMs).map(advise)
    const explained = [why.sentence, ...(why.hint === undefined ? [] : [why.hint])].map(advise)
    return [
      {
        command: 'ota-node status',
        node: server,
        lines,
        problems: view.problems!,
        alternatives: alternativesOf(view.problems!, view.outlook).map(advise)
      },
      { command: 'ota-node why', node: server, lines: explained, problems: [] }
    ]
  }

  #readPublisher(): readonly Screen[] {
    const process = this.#world.team.laptop.process!
    const { pool, clock, authority, coverage, clockSkewMs } = process
    const passive = {
      pool,
      clock,
      authority,
      coverage,
      clockSkewMs,
      peers: () => process.peers(),
      settled: () => true,
      startSyncRound: noop
    }
    const observer = (this.#observer ??= observerOf(passive, new MemoryDisk(), () => this.statuses))
    const rows = observer.poll()
    const polled = Object.assign(Object.create(null), {
      nodes: observer.nodes,
      poll: () => rows,
      outcomeOf: observer.outcomeOf.bind(observer),
      isFirst: observer.isFirst.bind(observer)
    })
    const fleet = takeSnapshot(polled, authority.trustState)
    const { problems } = fleet
    const [row] = rows
    const verdict = rolloutVerdict(row!.release, row, observer.outcomeOf(row!.release))
    this.last = { fleet, verdict }
    const waiting = [
      ...fleetLines(fleet, plainLayout, () => approvalRows(plainOutput, row!)),
      ...(verdict === null ? [] : [verdict.message])
    ]
    return [
      {
        command: 'ota-publish status',
        node: null,
        lines: statusLines(fleet),
        problems,
        alternatives: alternativesOf(problems, row!.progress.outlook)
      },
      { command: '--wait', node: null, lines: waiting, problems }
    ]
  }
}
