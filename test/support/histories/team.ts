/** The people and jobs that publish: releases, promotions, rollbacks, controls and revocations. */
import type { Bytes } from '../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../lib/core/base/errors.ts'
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import {
  selectPromotion,
  selectRollback,
  whyRollbackIsStaged,
  fleetHistory
} from '../../../lib/publisher/release/select.ts'
import {
  isImmediate,
  runsReleaseCommand,
  withImmediate,
  withPace,
  withVerify,
  withLastingBlock,
  withReleaseCommand
} from '../../../lib/core/records/authority/pace-extension.ts'
import type { Control } from '../../../lib/core/records/authority/control.ts'
import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import type { Release } from '../../../lib/core/records/authority/release.ts'
import type { Statement } from '../../../lib/core/records/authority/statement.ts'
import { compilePlan, withQuotas, type Preset } from '../../../lib/core/rollout/plan/presets.ts'
import { fromZ32, toZ32 } from '../../../lib/core/trust/z32.ts'
import * as build from '../core/statements.ts'
import type { Build } from './app.ts'
import type { Checker } from './checker.ts'
import type { Flaw, HardHistory, Hardship } from './hardships.ts'
import type { ActionOf } from './history.ts'
import { Published } from './published.ts'
import type { Network } from './network.ts'
import { Publisher } from './publisher.ts'
import type { Server } from './server.ts'
import { outcomesToName } from '../../../lib/core/rollout/outcome/in-service.ts'
import { inServiceExtension } from '../../../lib/core/records/authority/release-extensions.ts'
import type { FleetKnowledge } from '../../../lib/core/rollout/outcome/outcome.ts'
import {
  asCheckedRollback,
  asHotfix,
  withoutStages
} from '../../../lib/core/rollout/plan/immediate-plan.ts'
import { findStoredRelease } from '../../../lib/core/trust/state/derive-state.ts'

interface TeamWorld {
  readonly network: Network
  readonly checker: Checker
  pass(ms: number): Promise<void>
  count(state: string): void
  log(text: string): void
  onFatal(error: unknown): void
}

/** The time that a command spends syncing before it drafts. */
const syncMs = 8 * SECOND

export class Team {
  readonly laptop: Publisher
  /** Whether its releases have a `verify` command. */
  verifies = false
  /** Whether its releases, other than rollbacks, have a `release` command. */
  migrates = false
  /** Changes a release just before it is signed. */
  adapt: ((body: Release, build: Build) => Release) | null = null
  onSign: ((release: Published, body: Release) => void) | null = null
  /** The trust under which it signs, and the keys that sign releases and controls. */
  trust: { readonly version: number; readonly id: Bytes; readonly epoch: number }
  signers: readonly number[] = [1, 2]
  readonly #world: TeamWorld
  readonly #history: HardHistory
  readonly #networkId: Bytes
  readonly statements: Statement[]
  readonly #pauses = new Map<Published, Bytes>()
  #builds = 0

  constructor(world: TeamWorld, history: HardHistory) {
    this.laptop = new Publisher(world.network, 'publisher')
    this.#world = world
    this.#history = history
    this.#networkId = world.network.founded.id
    this.statements = [world.network.founded.first]
    this.trust = { version: 1, id: this.#networkId, epoch: 1 }
  }

  head(): Release['head'] {
    return build.headUnder(this.trust.version, this.trust.id, this.#world.network.nowMs)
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
    for (const release of this.#world.checker.releases) this.laptop.trees.add(release.tree)
    await this.#sync(this.laptop)
  }

  async release({
    quality,
    via,
    startMs
  }: Omit<ActionOf<'release'>, 'quality'> & { readonly quality: Flaw }): Promise<void> {
    const { checker } = this.#world
    const made = this.#build(quality, startMs)
    const home = via === 'ci' ? await this.#startJob() : this.laptop
    if (home === this.laptop) await this.openLaptop()
    const last = checker.releases.at(-1)
    let artifacts: Release['artifacts'] = [made.artifact]
    if (via === 'promote') {
      const { epoch } = this.trust
      const fields = { head: this.head(), epoch, channel: 'beta', seq: this.#builds, artifacts }
      await this.commit(
        home,
        build.signRelease(this.#networkId, build.makeRelease(this.#networkId, fields), this.signers)
      )
      artifacts = selectPromotion(home.process!.authority.trustState, 'beta', 'stable').body
        .artifacts
    }
    const supersedes = via === 'supersede' && last ? fromZ32(last.name) : null
    await this.#publish(home, made, this.#draft(home, { artifacts, supersedes }, 'auto'))
  }

  async hotfix(quality: Flaw): Promise<void> {
    const made = this.#build(quality, 8 * SECOND)
    await this.openLaptop()
    const supersedes = fromZ32(this.#world.checker.releases.at(-1)!.name)
    const body = this.#draft(this.laptop, { artifacts: [made.artifact], supersedes }, 'urgent')
    await this.#publish(this.laptop, made, { ...body, policy: asHotfix(body.policy) })
  }

  /** Two jobs draft at the same moment, and so choose the same number. */
  async race({ qualities, gapMs }: Extract<Hardship, { tag: 'race' }>): Promise<void> {
    const homes = [await this.#startJob(), await this.#startJob()]
    const jobs = homes.map((home, index) => {
      const made = this.#build(qualities[index]!, SECOND)
      return { home, made, body: this.#draft(home, { artifacts: [made.artifact] }, 'auto') }
    })
    for (const { home, made, body } of jobs) {
      if (home !== homes[0]) await this.#world.pass(gapMs)
      await this.#publish(home, made, body)
    }
  }

  async pause(): Promise<void> {
    const release = this.#world.checker.releases.at(-1)!
    if (release.seq === 1 || release.isPaused || release.isAborted) return
    this.#pauses.set(release, await this.control(release, { action: 'pause' }))
    release.isPaused = true
    this.#world.checker.knowledge.learn(this.laptop, release.fact('paused'))
  }

  async widenAll(): Promise<void> {
    const release = this.#world.checker.releases.at(-1)!
    await this.openLaptop()
    const known = findStoredRelease(
      this.laptop.process!.authority.trustState,
      fromZ32(release.name)
    )
    if (release.seq === 1 || known === null) return
    release.isImmediate = true
    const stage = known.body.policy.plan.stages.length
    await this.control(release, { action: 'widen', stage, ext: withImmediate([]) })
  }

  /** Accepts the failures so far, in an open network. */
  async widen(): Promise<void> {
    const { checker, network } = this.#world
    const release = checker.releases.at(-1)!
    if (release.seq === 1) return
    const fields = { action: 'widen', stage: release.isStaged ? 2 : 1 } as const
    await this.control(release, fields, () => {
      release.widenedMs = network.nowMs
      release.widenedTo = fields.stage
    })
  }

  /** Starts the last rollout again, without the reports of this key. */
  async exclude(key: Bytes): Promise<void> {
    await this.restart(this.#world.checker.releases.at(-1)!, { exclude: [key] })
    this.#world.count('the liar is excluded')
  }

  /** A resume that lifts or excludes something. An abort and a pause stay in force. */
  async restart(release: Published, fields: Partial<Control>, onSign?: () => void): Promise<void> {
    const { checker, network } = this.#world
    await this.control(
      release,
      { action: 'resume', resume: release.resumes + 1, ...fields },
      onSign
    )
    Object.assign(release, { resumes: release.resumes + 1, publishedMs: network.nowMs })
    release.isHalted = false
    if (release.isPaused) checker.knowledge.learn(this.laptop, release.fact('paused'))
    if (release.isAborted) checker.knowledge.learn(this.laptop, release.fact('stopped'))
    checker.onResume()
  }

  /** Resumes every paused release, and else the last one if it is halted or `isAlways` is set. */
  async resume({ isPausedOnly = false, isAlways = false } = {}): Promise<void> {
    const last = this.#world.checker.releases.at(-1)!
    const isWanted = (last.isHalted || isAlways) && !last.isAborted
    const isRetry = !isPausedOnly && this.#pauses.size === 0 && isWanted
    for (const release of isRetry ? [last] : this.#pauses.keys()) {
      const pause = this.#pauses.get(release)
      this.#pauses.delete(release)
      const fields = { resume: release.resumes + 1, lifts: pause ? [pause] : [] }
      await this.control(release, { action: 'resume', ...fields })
      Object.assign(release, { resumes: fields.resume, isPaused: false, isHalted: false })
      release.publishedMs = this.#world.network.nowMs
      this.#world.checker.onResume()
      this.#world.count(isRetry ? 'resume after a halt' : 'resume after a pause')
    }
  }

  async rollBack({ hasPlan = false, to = null as string | null } = {}): Promise<void> {
    const { checker } = this.#world
    await this.openLaptop()
    const history = fleetHistory(
      this.#knowledge(this.laptop),
      this.laptop.process!.settled(0, { anyPeer: true })
    )
    let selected
    try {
      selected = selectRollback(history, 'stable', to)
    } catch (error) {
      if (isOtaError(error, 'NOTHING_TO_DO')) return
      throw error
    }
    const { current, target, ended } = selected
    if (current === target) return
    const earlier = checker.find(toZ32(target.id))!
    const copies = checker.releases.filter((release) => release.build === earlier.build)
    // `widen --all` can put a release in service that does not look good.
    const hasRun = copies.some((one) => (one.looksGood || one.isImmediate) && one.servedMs > 0)
    // Without peers, or if the earlier releases are pruned, the command warns instead.
    const warns =
      history.wasServed(target) === null &&
      (earlier.seq === 1 ||
        this.#history.hasSmallLimits === true ||
        this.laptop.peers.length === 0 ||
        !checker.inService([this.laptop]))
    if (!hasRun && !warns && !earlier.isVouchedFor)
      checker.fail('rollback', `it returns to ${earlier.seq}, which was never in service`)
    this.#world.count('rollback published')
    const fields = { artifacts: target.body.artifacts, supersedes: ended.id }
    const staged = this.#draft(this.laptop, fields, 'urgent', false)
    const isStaged =
      hasPlan || whyRollbackIsStaged(history, target, this.#world.network.nowMs) !== null
    const policy = isStaged ? staged.policy : withoutStages(staged.policy)
    const body = { ...staged, policy: asCheckedRollback(policy) }
    if (!isStaged) this.#world.count('immediate rollback')
    const release = await this.#publish(this.laptop, earlier.build, body)
    release.isRollback = true
  }

  async abort(fields: Partial<Control> = {}): Promise<void> {
    const { checker } = this.#world
    const release = checker.releases.at(-1)!
    if (release.seq === 1 || release.isAborted) return
    await this.control(release, { action: 'abort', ...fields }, () => (release.isAborted = true))
    checker.knowledge.learn(this.laptop, release.fact('stopped'))
  }

  async revoke(servers: readonly Server[]): Promise<void> {
    if (servers.length === 0 || this.#world.checker.isOpen) return
    await this.openLaptop()
    const head = this.head()
    const ext = inServiceExtension(outcomesToName(this.#knowledge(this.laptop)))
    const slots = servers.map(({ slot }) => slot)
    const revoke = build.makeRevoke(this.#networkId, build.nodePair(1_000_001).key, {
      head,
      slots,
      ext
    })
    await this.commit(this.laptop, build.signRevoke(this.#networkId, revoke))
  }

  wait(id: Bytes, onEnd: () => void, home = this.laptop): void {
    const { checker } = this.#world
    home.wait(id, {
      republish: async (old, body) => {
        const { build: made, isRollback } = checker.find(toZ32(old.id))!
        const release = await this.#sign(home, made, body)
        release.isRollback = isRollback
        this.#world.count('a job publishes again')
        return fromZ32(release.name)
      },
      onResult: ({ id: ended }, result, report) => {
        const release = checker.find(toZ32(ended))!
        this.#world.log(`--wait on ${home.name}: ${release.seq} ${result}`)
        checker.observe()
        checker.onResult(release, result, report)
        onEnd()
      },
      onFatal: (error) => this.#world.onFatal(error)
    })
  }

  #build(quality: Flaw, startMs: number): Build {
    const number = ++this.#builds
    return { number, quality, startMs, artifact: build.makeArtifact(number) }
  }

  /** Returns the statement's id. */
  async control(
    release: Published,
    fields: Partial<Control>,
    onSign = (): unknown => null
  ): Promise<Bytes> {
    await this.openLaptop()
    const head = this.head()
    const all = { head, resume: release.resumes, ...fields }
    const statement = build.signControl(
      this.#networkId,
      build.makeControl(this.#networkId, fromZ32(release.name), all),
      this.signers
    )
    onSign()
    await this.commit(this.laptop, statement)
    return build.idOfStatement(statement)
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
    for (const statement of this.statements)
      await home.process!.authority.intake(build.wire(statement), 'test')
    this.#world.network.after(syncMs / 2, () => home.process?.startSyncRound())
    await this.#world.pass(syncMs)
  }

  #draft(
    home: Publisher,
    fields: Partial<Release>,
    preset: Preset,
    migrates = this.migrates
  ): Release {
    const { checker } = this.#world
    const seq = (checker.releases.at(-1)?.seq ?? 0) + 1
    const nodes = checker.members.filter((member) => home.peers.includes(member)).length
    const { isStaged, reliesOnGate = false } = this.#history
    const hasStages = (isStaged || reliesOnGate) && preset === 'auto' && nodes >= 4
    const plan = hasStages ? stagedPlan(nodes, reliesOnGate) : compilePlan(preset, { nodes })
    const held = checker.isOpen ? withLastingBlock(plan.ext) : plan.ext
    const policy = { ...plan, ext: migrates ? withReleaseCommand(held) : held }
    const head = this.head()
    const ext = inServiceExtension(outcomesToName(this.#knowledge(home), 'stable'))
    return build.makeRelease(this.#networkId, {
      head,
      epoch: this.trust.epoch,
      seq,
      label: `${seq}.0.0`,
      policy: this.verifies ? { ...policy, ext: withVerify(policy.ext) } : policy,
      ext,
      ...fields
    })
  }

  async #publish(home: Publisher, made: Build, body: Release): Promise<Published> {
    const release = await this.#sign(home, made, this.adapt?.(body, made) ?? body)
    if (body.seq > 1)
      this.wait(fromZ32(release.name), () => home !== this.laptop && home.kill(), home)
    return release
  }

  async #sign(home: Publisher, made: Build, body: Release): Promise<Published> {
    const { network, checker } = this.#world
    const statement = build.signRelease(this.#networkId, body, this.signers)
    const { seq, policy } = body
    const name = toZ32(build.idOfStatement(statement))
    const isStaged = !policy.plan.small
    const release = new Published({ name, seq, build: made, isStaged, publishedMs: network.nowMs })
    release.isImmediate = isImmediate(policy)
    release.isUrgent = policy.mode.urgent
    release.label = body.label
    release.hasCommand = this.migrates && runsReleaseCommand(policy)
    release.plannedNodes = policy.plan.nodes
    release.fixes = (body.fixes && checker.find(toZ32(body.fixes))) ?? null
    this.onSign?.(release, body)
    checker.add(release)
    checker.knowledge.learn(home, `published ${name}`)
    this.#world.log(
      `${home.name} publishes ${seq} (${made.quality}) for ${policy.plan.nodes} nodes`
    )
    if (isStaged) this.#world.count('staged plan')
    home.trees.add(release.tree)
    await this.commit(home, statement)
    return release
  }

  async commit(home: Publisher, statement: Statement): Promise<void> {
    this.statements.push(statement)
    await home.process!.authority.intake(build.wire(statement), 'test')
  }
}

/** The default plan of a large fleet, with three stages that a dozen nodes can fill. */
function stagedPlan(nodes: number, reliesOnGate: boolean): Policy {
  const base = compilePlan('auto', { nodes: 100 })
  const drafts = (reliesOnGate ? [40, 100] : [25, 60, 100]).map((share) => ({
    ...base.plan.stages[1]!,
    sharePpm: share * 10_000,
    bakeMs: 20 * MINUTE
  }))
  const stages = withQuotas(drafts, nodes, base.plan.holdBackPpm)
  const policy = { ...base, plan: { ...base.plan, nodes, stages }, ext: withPace(base.ext) }
  if (!reliesOnGate) return policy
  return {
    ...policy,
    gate: { ...policy.gate, failFast: 'off' },
    approvals: { ...policy.approvals, shadow: 'off' }
  }
}
