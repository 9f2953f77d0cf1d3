/**
 * The rules for servers that are gone: one that vanished is listed within four minutes, and for a
 * day at most. One that stopped in order or was revoked is never listed.
 */
import { noop } from '../../../lib/core/base/noop.ts'
import { DAY, MINUTE } from '../../../lib/core/base/units.ts'
import type { Problem } from '../../../lib/core/problems/problem.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { answerMs } from '../../../lib/publisher/fleet/node-poller.ts'
import { problemsOf } from '../../../lib/publisher/fleet/snapshot.ts'
import { MemoryDisk } from '../core/memory-disk.ts'
import { makeReport } from '../publisher/dashboard/samples.ts'
import type { Checker } from './checker.ts'
import type { Host, Network } from './network.ts'
import { observerOf } from './publisher.ts'
import { Server } from './server.ts'

interface LostWorld {
  readonly network: Network
  readonly checker: Checker
  count(state: string): void
}

type Departure = NonNullable<Server['departure']>

/** Checks are up to two minutes apart, so the first after this time is within four. */
const listedAfterMs = 2 * MINUTE
/** The ages of a departure at which the list is read. */
const readAtMs = [listedAfterMs, 10 * MINUTE, DAY]

export class LostChecker {
  readonly #world: LostWorld
  readonly #reads = new WeakMap<Departure, number>()

  constructor(world: LostWorld) {
    this.#world = world
  }

  check(): void {
    const { network } = this.#world
    // A publisher's home always knows a release.
    const viewer = network.hosts.find(
      ({ process, rightClockMs }) =>
        (process?.authority.trustState.releases.length ?? 0) > 0 && rightClockMs < network.nowMs
    )
    if (viewer === undefined) return
    const gone = network.hosts
      .filter((host) => host instanceof Server)
      .flatMap((server) => {
        const { departure, process } = server
        if (departure === null || process !== null) return []
        return [{ server, departure, ageMs: network.nowMs - departure.atMs }]
      })
    const due = gone.filter(({ departure, ageMs }) => {
      const reads = readAtMs.filter((atMs) => ageMs >= atMs).length
      const isDue = reads > (this.#reads.get(departure) ?? 0)
      this.#reads.set(departure, reads)
      return isDue
    })
    if (due.length === 0) return
    const problems = readProblems(viewer, gone)
    for (const one of gone) {
      // The status below is made up, and for the first seconds it counts as an answer.
      const own = problems.filter(({ node }) => node?.key === toZ32(one.server.key!))
      const isListed = own.some(({ kind }) => kind === 'lost' || one.ageMs >= listedAfterMs)
      this.#judge(viewer, one, isListed)
    }
  }

  #judge(viewer: Host, { server, departure, ageMs }: Gone, isListed: boolean): void {
    const { checker } = this.#world
    // It is no member there if it was revoked, or if the two were never connected.
    const isMember = viewer.process!.pool.memberOf(server.key!) !== null
    const mayBeListed = !departure.isOrderly && isMember && ageMs < DAY
    if (isListed && !mayBeListed) {
      const why = departure.isOrderly ? 'was shut down' : 'was revoked or is long gone'
      checker.fail('false problem', `${server.name} ${why}, but is listed`)
    }
    if (!isListed && mayBeListed && ageMs >= listedAfterMs)
      checker.fail('problems', `${server.name} has vanished, and is not listed`)
    if (isListed) this.#world.count('problem lost')
    else if (departure.isOrderly) this.#world.count('a server that was shut down is not listed')
  }
}

interface Gone {
  readonly server: Server
  readonly departure: Departure
  readonly ageMs: number
}

/** As a `status` command whose peers have the last status of each of these servers. */
function readProblems(viewer: Host, gone: readonly Gone[]): readonly Problem[] {
  const { pool, authority, coverage, clockSkewMs, clock: own } = viewer.process!
  const statuses = gone.map(({ server, departure, ageMs }) => ({
    key: server.key!,
    ageMs,
    report: makeReport({ name: server.name, hasStopped: departure.isOrderly })
  }))
  let waitedMs = 0
  const clock = {
    wallMs: () => own.wallMs(),
    steadyMs: () => own.steadyMs() + waitedMs,
    after: () => noop
  }
  const peers = () => [{ ...viewer.process!.peers()[0]!, ready: true }]
  const passive = { pool, authority, coverage, clockSkewMs, clock, peers, settled: () => true }
  const observer = observerOf(
    { ...passive, startSyncRound: noop },
    new MemoryDisk(),
    () => statuses
  )
  observer.nodes.read()
  waitedMs = answerMs
  return problemsOf(observer.poll())
}
