/** The rules for what nodes say: they agree, wait for nobody who is gone, and raise their alarms. */
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { once } from '../../../lib/core/base/memoize.ts'
import { toShortZ32 } from '../../../lib/core/trust/z32.ts'
import type { Checker } from './checker.ts'
import type { Host, Network } from './network.ts'
import type { Published } from './published.ts'
import type { Server } from './server.ts'

const disagreementMs = 5 * MINUTE
export const waitLimitsMs = { left: 30 * SECOND, vanished: 3 * MINUTE }
const openPhases = ['waiting', 'shadow', 'filling', 'baking', 'hold', 'pending-halt', 'stalled']

export class ViewChecker {
  readonly #network: Network
  readonly #checker: Checker
  readonly #count: (state: string) => void
  readonly #departures = new Map<Server, { atMs: number; limitMs: number }>()

  constructor(network: Network, checker: Checker, count: (state: string) => void) {
    this.#network = network
    this.#checker = checker
    this.#count = count
  }

  onDeparture(server: Server, isOrderly: boolean): void {
    const { nowMs } = this.#network
    // The last record of a server with a wrong clock may count for minutes longer.
    if (server.rightClockMs > nowMs - 10 * MINUTE) return
    const isHeard = isOrderly && nowMs > this.#network.lossEndMs
    this.#departures.set(server, {
      atMs: nowMs,
      limitMs: waitLimitsMs[isHeard ? 'left' : 'vanished']
    })
  }

  /** Returns whether any node has an open rollout. */
  async check(): Promise<boolean> {
    const checker = this.#checker
    const views = new Map<Host, Published | null>()
    for (const server of checker.online) this.#departures.delete(server)
    for (const server of checker.online) {
      const { rollout, alarms } = await server.node!.status()
      const isOpen = rollout !== null && openPhases.includes(rollout.phase)
      const open = isOpen ? checker.find(rollout.release)! : null
      this.#checkAlarm(server, alarms)
      // It follows no rollout until the release has the attestations that its operator wants.
      if (open !== null && open.attesters.size < (server.wishes.settings.attest ?? 0)) continue
      views.set(server, open)
      if (open) this.#count(`phase ${rollout!.phase}`)
      if (open) await this.#checkWaiting(server, open)
    }
    for (const [server, followed] of views) {
      const other = checker.knowledge
        .reachableSince(server, 0)
        .find((peer) => views.has(peer) && !mayAgree([server, followed], [peer, views.get(peer)!]))
      const text =
        other && `${server.name} follows ${followed?.seq}, ${other.name} ${views.get(other)?.seq}`
      checker.failAfter(disagreementMs, 'agreement', server.name, text ?? null)
    }
    return [...views.values()].some((followed) => followed !== null)
  }

  #checkAlarm(server: Server, alarms: readonly string[]): void {
    const hasFailed = this.#checker.releases.some(({ failedOn }) => failedOn.has(server))
    if (server.app.pointer !== null || !hasFailed) return
    this.#count('a first install fails')
    const text = alarms.length === 0 ? `${server.name} could not start, and has no alarm` : null
    this.#checker.failAfter(MINUTE, 'alarm', server.name, text)
  }

  async #checkWaiting(server: Server, release: Published): Promise<void> {
    const { nowMs, lossEndMs } = this.#network
    const { knowledge } = this.#checker
    // A server with a wrong clock takes the records of others for too old or too new.
    if (server.rightClockMs > nowMs - 10 * MINUTE) return
    const why = once(async () => {
      const { conditions } = await server.node!.why(null)
      // Under `maxUnavailable`, the stop guard rightly waits for a member that has departed.
      return JSON.stringify(conditions.filter(({ id }) => id !== 'group'))
    })
    for (const [other, { atMs, limitMs }] of this.#departures) {
      // A node that has just arrived, or has no peer, cannot know yet.
      const sinceMs = Math.max(atMs, release.publishedMs)
      const hasHeard = other.side === server.side && atMs >= release.publishedMs
      const wasConnected = knowledge.peersSince(server, nowMs - atMs).length > 0
      const lateMs = sinceMs < lossEndMs + MINUTE ? MINUTE : 0
      const allowedMs = (hasHeard && wasConnected ? limitMs : waitLimitsMs.vanished) + lateMs
      const links = knowledge.peersSince(server, allowedMs)
      if (nowMs - sinceMs < allowedMs || links.length < Math.max(1, server.peers.length)) continue
      this.#count('rollout after a departure')
      const awaited = (await why()).match(/waiting for [^"]*/g) ?? []
      const text = awaited.find((names) => names.includes(toShortZ32(other.key!)))
      if (text !== undefined)
        this.#checker.fail('presence', `${server.name} still waits for ${other.name}: ${text}`)
    }
  }
}

type View = readonly [host: Host, followed: Published | null]

function mayAgree(one: View, other: View): boolean {
  if (one[1] === other[1] || one[1]?.isDisputed === true || other[1]?.isDisputed === true)
    return true
  const [finished, [, followed]] = one[1] === null ? [one, other] : [other, one]
  // A forged success can complete a rollout on one server, just before another begins its turn.
  if (finished[1] !== null)
    return (finished[1].seq < followed!.seq ? finished[1] : followed!).forged === 'success'
  if (followed!.isFalselyCompleted) return true
  // A majority repeats the stages that a minority has completed, or holds for lost canaries.
  // A server that installed the release as its first has no part in the rollout.
  // In an open network nobody adopts a verdict, so a server that was away finishes the rollout alone.
  const { runs, app, network } = finished[0] as Server
  const isOpen = network.founded.trust.membership === 'open'
  const mayDiffer =
    isOpen || followed!.isStaged || followed!.lost.size >= 2 || app.pointer?.prev === null
  return mayDiffer && runs === followed!.name
}
