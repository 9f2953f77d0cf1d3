/** The people and jobs that publish: releases, promotions, rollbacks, aborts and revocations. */
import { type Bytes } from '../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../lib/core/base/errors.ts'
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import {
  selectPromotion,
  selectRollback,
  fleetHistory
} from '../../../lib/publisher/release/select.ts'
import { withPace } from '../../../lib/core/records/authority/pace-extension.ts'
import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import type { Release } from '../../../lib/core/records/authority/release.ts'
import type { Statement } from '../../../lib/core/records/authority/statement.ts'
import { compilePlan, withQuotas, type Preset } from '../../../lib/core/rollout/plan/presets.ts'
import { fromZ32, toZ32 } from '../../../lib/core/trust/z32.ts'
import * as build from '../core/statements.ts'
import { treeOf, type Checker, type Published } from './checker.ts'
import type { Action } from './history.ts'
import { founded, type Network } from './network.ts'
import { Publisher } from './publisher.ts'
import type { Build, Server } from './server.ts'
import { outcomesToName, type FleetKnowledge } from '../../../lib/core/rollout/decide/in-service.ts'
import { inServiceExtension } from '../../../lib/core/records/authority/in-service-extension.ts'

interface TeamWorld {
  readonly network: Network
  readonly checker: Checker
  pass(ms: number): Promise<void>
  count(state: string): void
  log(text: string): void
}

/** The time that a command spends syncing before it drafts. */
const syncMs = 8 * SECOND

export class Team {
  readonly laptop: Publisher
  readonly #world: TeamWorld
  readonly #isStaged: boolean
  readonly #statements: Statement[] = [founded.first]
  #builds = 0

  constructor(world: TeamWorld, isStaged: boolean) {
    this.laptop = new Publisher(world.network, 'publisher')
    this.#world = world
    this.#isStaged = isStaged
  }

  async found(): Promise<void> {
    await this.release({ tag: 'release', quality: 'good', via: 'laptop', startMs: SECOND })
  }

  closeLaptop(): void {
    this.laptop.kill()
  }

  /** The laptop also gets what jobs have published, as it would from the team's repository. */
  async openLaptop(): Promise<void> {
    if (this.laptop.process === null) await this.laptop.boot()
    for (const release of this.#world.checker.releases) this.laptop.trees.add(treeOf(release))
    await this.#sync(this.laptop)
  }

  async release({ quality, via, startMs }: Extract<Action, { tag: 'release' }>): Promise<void> {
    const { network, checker } = this.#world
    const made: Build = { quality, startMs, artifact: build.makeArtifact(++this.#builds) }
    const home = via === 'ci' ? await this.#startJob() : this.laptop
    if (home === this.laptop) await this.openLaptop()
    const last = checker.releases.at(-1)
    let artifacts: Release['artifacts'] = [made.artifact]
    if (via === 'promote') {
      const head = build.headUnder(1, founded.id, network.nowMs)
      const fields = { head, channel: 'beta', seq: this.#builds, artifacts }
      await this.#commit(home, build.signRelease(founded.id, build.makeRelease(founded.id, fields)))
      artifacts = selectPromotion(home.process!.authority.trustState, 'beta', 'stable').body
        .artifacts
    }
    const supersedes = via === 'supersede' && last ? fromZ32(last.name) : null
    await this.#publish(home, made, { artifacts, supersedes }, 'auto')
  }

  async rollBack(): Promise<void> {
    const { checker } = this.#world
    await this.openLaptop()
    const history = fleetHistory(
      this.#knowledge(this.laptop),
      this.laptop.process!.settled(0, { anyPeer: true })
    )
    let selected
    try {
      selected = selectRollback(history, 'stable', null)
    } catch (error) {
      if (isOtaError(error, 'NOTHING_TO_DO')) return
      throw error
    }
    const { current, target, ended } = selected
    if (current === target) return
    const earlier = checker.find(toZ32(target.id))!
    const copies = checker.releases.filter((release) => release.build === earlier.build)
    const hasRun = earlier.build.quality === 'good' && copies.some(({ servedMs }) => servedMs > 0)
    // Without peers the command warns instead.
    const warns =
      history.wasServed(target) === null &&
      (earlier.seq === 1 || this.laptop.peers.length === 0 || !checker.inService([this.laptop]))
    if (!hasRun && !warns)
      checker.fail('rollback', `it returns to ${earlier.seq}, which was never in service`)
    this.#world.count('rollback published')
    const fields = { artifacts: target.body.artifacts, supersedes: ended.id }
    await this.#publish(this.laptop, earlier.build, fields, 'urgent')
  }

  async abort(): Promise<void> {
    const { checker, network } = this.#world
    const release = checker.releases.at(-1)!
    if (release.seq === 1 || release.isAborted) return
    await this.openLaptop()
    const head = build.headUnder(1, founded.id, network.nowMs)
    const control = build.makeControl(founded.id, fromZ32(release.name), { head, action: 'abort' })
    release.isAborted = true
    checker.onStopped(this.laptop, release)
    await this.#commit(this.laptop, build.signControl(founded.id, control))
  }

  async revoke(servers: readonly Server[]): Promise<void> {
    if (servers.length === 0) return
    await this.openLaptop()
    const head = build.headUnder(1, founded.id, this.#world.network.nowMs)
    const ext = inServiceExtension(outcomesToName(this.#knowledge(this.laptop)))
    const slots = servers.map(({ id }) => id)
    const revoke = build.makeRevoke(founded.id, build.nodePair(1_000_001).key, { head, slots, ext })
    await this.#commit(this.laptop, build.signRevoke(founded.id, revoke))
  }

  wait(id: Bytes, onEnd: () => void, home = this.laptop): void {
    const { checker } = this.#world
    const release = checker.find(toZ32(id))!
    home.wait(id, (result) => {
      this.#world.log(`--wait on ${home.name}: ${release.seq} ${result}`)
      checker.observe()
      checker.onResult(release, result)
      onEnd()
    })
  }

  #knowledge({ process }: Publisher): FleetKnowledge {
    const { authority, pool, clock } = process!
    return { trustState: authority.trustState, pool, nowMs: clock.wallMs() }
  }

  async #startJob(): Promise<Publisher> {
    const job = new Publisher(this.#world.network, 'publisher')
    await job.boot()
    await this.#sync(job)
    this.#world.network.after(HOUR, () => job.kill())
    return job
  }

  async #sync(home: Publisher): Promise<void> {
    for (const statement of this.#statements)
      await home.process!.authority.intake(build.wire(statement), 'test')
    this.#world.network.after(syncMs / 2, () => home.process?.startSyncRound())
    await this.#world.pass(syncMs)
  }

  async #publish(home: Publisher, made: Build, fields: Partial<Release>, preset: Preset) {
    const { network, checker } = this.#world
    const seq = checker.releases.length + 1
    const nodes = home.peers.filter(({ role }) => role === 'server').length
    const isStaged = this.#isStaged && preset === 'auto' && nodes >= 4
    const policy = isStaged ? stagedPlan(nodes) : compilePlan(preset, { nodes })
    const head = build.headUnder(1, founded.id, network.nowMs)
    const ext = inServiceExtension(outcomesToName(this.#knowledge(home), 'stable'))
    const body = build.makeRelease(founded.id, {
      head,
      seq,
      label: `${seq}.0.0`,
      policy,
      ext,
      ...fields
    })
    const statement = build.signRelease(founded.id, body)
    const id = build.idOfStatement(statement)
    const release: Published = {
      name: toZ32(id),
      seq,
      build: made,
      isStaged,
      publishedMs: network.nowMs,
      isAborted: false,
      isHalted: false,
      isMasked: false,
      isStalled: false,
      servedMs: 0,
      lost: new Set()
    }
    checker.releases.push(release)
    this.#world.log(`${home.name} publishes ${seq} (${made.quality}) for ${nodes} nodes`)
    if (isStaged) this.#world.count('staged plan')
    home.trees.add(treeOf(release))
    await this.#commit(home, statement)
    if (seq > 1) this.wait(id, () => home !== this.laptop && home.kill(), home)
  }

  async #commit(home: Publisher, statement: Statement): Promise<void> {
    this.#statements.push(statement)
    await home.process!.authority.intake(build.wire(statement), 'test')
  }
}

/** The default plan of a large fleet, with three stages that a dozen nodes can fill. */
function stagedPlan(nodes: number): Policy {
  const base = compilePlan('auto', { nodes: 100 })
  const drafts = [25, 60, 100].map((share) => ({
    ...base.plan.stages[1]!,
    sharePpm: share * 10_000,
    bakeMs: 20 * MINUTE
  }))
  const stages = withQuotas(drafts, nodes, base.plan.holdBackPpm)
  return { ...base, plan: { ...base.plan, nodes, stages }, ext: withPace(base.ext) }
}
