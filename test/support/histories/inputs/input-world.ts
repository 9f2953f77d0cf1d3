/**
 * A history in which operators, signers and programs also use their commands and settings. When the
 * faults stop, some settings stand, and the operators follow their nodes' hints. Each node must then
 * reach its channel's release, or name a condition that its operator has really set.
 */
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import type { AppHost } from '../app-host.ts'
import type { Hardship } from '../hardships.ts'
import type { Action } from '../history.ts'
import { mainChannel, type Published } from '../published.ts'
import { NodeHost } from '../server.ts'
import type { Refusal } from '../wishes.ts'
import { playIn, type Result } from '../world.ts'
import type { InputStep, Occasion } from './event.ts'
import { followHints } from './hints.ts'
import { InputFleet } from './input-fleet.ts'
import type { InputHistory } from './input-history.ts'
import { libraryEvents } from './library-events.ts'
import { LibraryUser } from './library-user.ts'
import { operatorEvents } from './operator-events.ts'
import { Operator } from './operator.ts'
import { publishSideChannels } from './side-channels.ts'
import { signerEvents } from './signer-events.ts'

const mirrorEveryMs = 5 * MINUTE

export async function playInputs(history: InputHistory): Promise<Result> {
  const world = new InputWorld(history)
  await playIn(world, history.steps).catch((error: unknown) => world.onFatal(error))
  if (world.checker.violation !== null) await world.describeNodes()
  return { violation: world.checker.violation, reached: world.reached, trace: world.trace }
}

class InputWorld extends InputFleet {
  readonly #history: InputHistory
  /** The nodes that have said, at the last check, what their operators make them wait for. */
  readonly #explained = new Set<AppHost>()
  readonly #mirroredMs = new Map<NodeHost, number>()
  #isEnding = false
  /** Commands take time, in which no other begins. */
  #isBusy = false

  constructor(history: InputHistory) {
    super({ ...history, steps: [] })
    this.#history = history
    this.team.migrates = history.migrates === true
  }

  override async populate(): Promise<void> {
    if (this.#history.hasSideChannels === true) this.sideReleases = await publishSideChannels(this)
    await super.populate()
    for (const on of this.#history.libraryUsers ?? []) await this.addLibraryUser(on)
  }

  override async apply(step: Action | Hardship | InputStep): Promise<void> {
    const wasBusy = this.#isBusy
    this.#isBusy = true
    await (step.tag === 'input' ? this.#play(step) : super.apply(step))
    this.#isBusy = wasBusy
  }

  async #play(step: InputStep): Promise<void> {
    const { event: name, on, choice } = step
    const oneOf = <T>(list: readonly T[]): T => list[Math.floor(choice * list.length)]!
    const occasion: Occasion = { world: this, step, oneOf }
    const newest = this.checker.releases.at(-1)!
    const [ofSigners, ofProgram] = [signerEvents[name], libraryEvents[name]]
    const event = ofSigners ?? ofProgram ?? operatorEvents[name]!
    const host = ofSigners ? null : this.#aim(step, ofProgram !== undefined)
    if (host === undefined) return
    this.log(`${host?.name ?? 'signers'} ${JSON.stringify(step)}`)
    this.count(host === null ? name : `${name} on a ${on}`)
    this.checker.onDisturbance()
    let undo
    if (host instanceof LibraryUser)
      undo = await ofProgram!.play({ ...occasion, newest, user: host })
    else if (host instanceof NodeHost) {
      const operator = new Operator(this, host)
      undo = await operatorEvents[name]!.play({ ...occasion, newest, host, operator })
    } else undo = await ofSigners!.play({ ...occasion, newest })
    if (host !== null) host.wishes.changedMs = this.network.nowMs
    if (!undo) return
    const atMs = this.network.nowMs + (step.undoMs ?? Infinity)
    const mayStand = event.mayStand === true || (!!event.mayStand && host?.role === 'follower')
    this.schedule({ atMs, host, undo, mayStand })
  }

  /** `canary` prefers a machine that has begun, or has failed, the newest release. */
  #aim({ on, pick, canary }: InputStep, isLibrary: boolean): AppHost | undefined {
    const role = on === 'follower' && !this.checker.isOpen ? 'follower' : 'server'
    const all = this.running.filter(
      (host) => host.role === role && host instanceof LibraryUser === isLibrary
    )
    const newest = this.checker.releases.at(-1)!
    const first = all.filter((host) => host.runs === newest.name || newest.failedOn.has(host))
    const list = canary && first.length > 0 ? first : all
    return list[Math.floor(pick * list.length)]
  }

  async describeNodes(): Promise<void> {
    for (const { name, node, runs } of this.daemons) {
      if (node === null) continue
      const [{ rollout, state }, { sentence }] = [await node.status(), await node.why(null)]
      const view = [rollout?.label, rollout?.phase, rollout?.stage, ...(rollout?.reasons ?? [])]
      this.log(
        `${name} runs ${this.checker.find(runs)?.seq}, ${state}; ${sentence}; ${view.join(' ')}`
      )
    }
  }

  override async finish(): Promise<void> {
    if (this.checker.violation !== null) return
    this.#isEnding = true
    this.pending = this.pending
      .filter(({ atMs, mayStand }) => atMs < Infinity || !mayStand)
      .map((pending) => ({ ...pending, atMs: 0 }))
    await this.#undoDue()
    // Somebody has to be free to go first.
    this.checker.observe()
    if (this.checker.online.every(isBound)) await this.join()
    await super.finish()
  }

  protected override async afterCheck(): Promise<void> {
    if (this.#isBusy) return
    await this.#undoDue()
    const { nowMs } = this.network
    for (const { tree } of this.sideReleases) this.team.laptop.trees.add(tree)
    for (const host of this.daemons.filter(({ node }) => node !== null)) {
      const isDue = nowMs >= (this.#mirroredMs.get(host) ?? 0) + mirrorEveryMs
      if (host.wishes.settings.mirror !== undefined && isDue) {
        this.#mirroredMs.set(host, nowMs)
        await this.importBundle(host, true)
      }
      if (this.#isEnding) await this.#advise(host)
    }
  }

  async #undoDue(): Promise<void> {
    this.#isBusy = true
    for (;;) {
      const due = this.pending.find(
        ({ atMs, host }) => atMs <= this.network.nowMs && host?.process !== null
      )
      if (due === undefined) break
      this.pending.splice(this.pending.indexOf(due), 1)
      this.log(`${due.host?.name ?? 'somebody'} takes an input back`)
      this.checker.onDisturbance()
      await due.undo()
      if (due.host !== null) due.host.wishes.changedMs = this.network.nowMs
    }
    this.#isBusy = false
  }

  #targetOf({ wishes: { channel } }: AppHost): Published {
    return this.sideReleases.find((one) => one.channel === channel) ?? this.checker.releases.at(-1)!
  }

  async #advise(host: NodeHost): Promise<void> {
    const target = this.#targetOf(host)
    this.#explained.delete(host)
    if (host.runs === target.name) return
    await this.#approveLive(host, target)
    if (!target.isDeliverable && !this.#awaitsApproval(host, target)) return
    const unmet = await followHints(new Operator(this, host), target).catch((error: unknown) => {
      if (isOtaError(error)) return [] as readonly string[]
      throw error
    })
    const refusal = host.isHeld ? 'hold' : this.#refusal(host, target)?.condition
    if (!target.isDeliverable || refusal === undefined || !unmet.includes(refusal)) return
    this.#explained.add(host)
    this.count('a node says why it must not upgrade')
  }

  /** The node shows its operator the live rollout, behind which the last release may be queued. */
  async #approveLive(host: NodeHost, target: Published): Promise<void> {
    const live = this.checker.find((await host.node!.status()).rollout?.release)
    if (live === undefined || live === target || !this.#awaitsApproval(host, live)) return
    if (host.runs !== live.name) await followHints(new Operator(this, host), live)
  }

  /**
   * A release that need not reach every node must still get a result. If nobody approves it, its
   * rollout rightly waits for `fillWithin`, which is longer than a history.
   */
  #awaitsApproval(host: NodeHost, release: Published): boolean {
    if (!release.isRestricted || release.isStopped) return false
    const condition = this.#refusal(host, release)?.condition
    return condition === 'level' || condition === 'consent'
  }

  protected override isExcused(host: AppHost): boolean {
    return this.#explained.has(host) || host.wishes.channel !== mainChannel
  }

  protected override stragglers(): readonly AppHost[] {
    return this.running.filter((host) => {
      const target = this.#targetOf(host)
      if (host.runs === target.name || !target.isDeliverable) return false
      if (!(host instanceof LibraryUser)) return isAway(host) && !this.#explained.has(host)
      // A program has no `apply`, so it keeps a version that is higher than its channel's.
      return !host.failed.has(target) && this.#refusal(host, target) === null
    })
  }

  #refusal({ wishes, installed }: AppHost, release: Published): Refusal | null {
    const from = this.checker.find(installed)
    return wishes.refusal(release, { nowMs: this.network.nowMs, from, hasRightClock: true })
  }
}

/** The other daemons are judged as in every history. */
function isAway({ isRevoked, wishes }: AppHost): boolean {
  return isRevoked || wishes.channel !== mainChannel
}

function isBound({ isRestrained, wishes }: AppHost): boolean {
  return isRestrained || wishes.excludedFrom.size > 0
}
