import type { Bytes } from '../../../core/base/bytes.ts'
import { isOtaError, OtaError, orNull, attempt } from '../../../core/base/errors.ts'
import type { Disk, Log } from '../../../core/base/ports.ts'
import type { Command } from '../../../core/cutover/commands.ts'
import type { Event } from '../../../core/cutover/events.ts'
import type { Reason } from '../../../core/cutover/failure-reasons.ts'
import type { StateBefore } from '../../../core/records/ota-json/state-compatibility.ts'
import { encodePointer, type Pair, type Pointer } from '../../../core/records/current-pointer.ts'
import type { Policy } from '../../../core/records/authority/policy.ts'
import { haveSameAddresses } from '../spec/addresses.ts'
import { oldLauncherWarning, type LauncherAge } from '../../launcher/client.ts'
import { checkStart } from '../spec/check-start.ts'
import { withFastTimers } from '../spec/fast-timers.ts'
import { InstalledTrees } from '../trees/installed-trees.ts'
import { PersistentPaths, type TreeOrigin } from '../trees/persistent-paths.ts'
import type { Owner } from '../home/walk.ts'
import type { FailureRecorder } from '../diagnostics/failure-store.ts'
import { errnoOf } from '../../system/system-errors.ts'
import type { Home } from '../home/home.ts'
import { isSameCode, writeParams, restartForParams } from '../spec/params.ts'
import {
  checkEligibility,
  readOtaJson,
  readRunSpec,
  writeRunSpec,
  type Candidate,
  type Deadlines,
  type HostFacts,
  type LocalApp
} from '../spec/runspec.ts'
import { runLocalHook } from '../state/local-hook.ts'
import type { OperatorHooks } from '../state/operator-hooks.ts'
import type { WriteMonitor } from '../state/write-monitor.ts'
import { planHandover } from '../state/handover-plan.ts'
import type { RunSpec } from '../spec/runspec-format.ts'
import { journalReasonOf } from '../diagnostics/journal-reason.ts'
import type { RunnerSet } from '../runner/runner-set.ts'
import { installationOf, type Site } from '../spec/installation.ts'
import { withVariables } from '../spec/channel-variables.ts'
import type { Variable } from '../../../core/variables/values.ts'
import { planRules } from '../../../core/evidence/modes.ts'
import { lostProcess } from '../spec/processes.ts'

/** The signed properties of a release's artifact for this platform. */
export interface ReleaseFacts {
  readonly platform: string
  readonly treeDigest: Bytes
  readonly entries: number
  readonly bytes: number
  /** Defaults to `code`. */
  readonly kind?: 'params' | 'code' | 'stateful'
  readonly policy?: Policy
  /** A later release has a release command, which may have run already. */
  readonly hasLaterCommand?: boolean
  readonly origin?: TreeOrigin
  readonly isPrivate?: boolean
  /** Whether it names a release that it repairs. */
  readonly fixes?: boolean
  /** Time limits from the rollout plan, if known. */
  readonly deadlines?: Deadlines
}

export type FileCommand = Extract<
  Command,
  { tag: 'preflight' | 'verify' | 'place' | 'prepare' | 'flip' | 'gc' | 'discard' }
>

export interface FileExecutorOptions {
  readonly runners: RunnerSet
  /** Read at each `prepare`, so that config changes apply. */
  readonly local: () => LocalApp
  /** The channel's variables for a release. */
  readonly variablesOf?: (release: string) => readonly Variable[]
  readonly facts: HostFacts
  /** The artifact of a release for this platform, null if there is none or it is unknown. */
  readonly release: (name: string) => ReleaseFacts | null
  /** Replaces the plain runs of the hooks, since `hooks.before` may have agreed already. */
  readonly hooks?: () => Pick<OperatorHooks, 'beforeFlip' | 'afterTrial'>
  /** `current` by default. */
  readonly launcherAge?: () => LauncherAge
  /** The fault, if the release needs `persist/` and its disk is missing. */
  readonly findMissingDisk?: (release: string) => Promise<string | null>
  readonly writes?: Pick<WriteMonitor, 'applyTo'>
  /** Lets the copies of the app's data give way if `check` finds too little space in `folder`. */
  readonly withRoom?: (release: string, folder: string, check: () => Promise<void>) => Promise<void>
  /** Receives failure messages; the journal keeps only the reason code. */
  readonly log?: Log
  readonly failures?: FailureRecorder
  /** Owns the persistent paths; defaults to the daemon's user. */
  readonly user?: Owner | null
  /** Hashes trees instead of the home's disk, if it is quicker with many files. */
  readonly treeDisk?: Disk
  /** Additional tree validation; rejects with `BAD_TREE`. */
  readonly check?: (tree: string) => Promise<void>
}

export function isRollbackPlan(policy: Policy | undefined): boolean {
  const rules = policy && planRules(policy)
  return rules?.isImmediate === true && !rules.isHotfix
}

export function isHotfixPlan(policy: Policy | undefined): boolean {
  return policy !== undefined && planRules(policy).isHotfix
}

function oldLauncherError(): OtaError {
  return new OtaError('HELD', oldLauncherWarning, { facts: { kind: 'old-launcher' } })
}

/** Executes the file system commands of a cutover and returns their result events. */
export class FileExecutor {
  readonly trees: InstalledTrees
  readonly persistent: PersistentPaths
  /** Called after a release folder has been added or removed. */
  onTreesChanged: (() => Promise<void>) | null = null
  /** Every user can read a private release. */
  isExposed = false
  readonly #disk: Disk
  readonly #home: Home
  readonly #options: FileExecutorOptions

  constructor(disk: Disk, home: Home, options: FileExecutorOptions) {
    this.#disk = disk
    this.#home = home
    this.trees = new InstalledTrees({ ...options, disk: options.treeDisk ?? disk, home })
    this.persistent = new PersistentPaths({ ...options, disk, home, trees: this.trees })
    this.#options = options
  }

  /** Brings a home of an earlier version up to date. */
  async open(): Promise<void> {
    await this.#protect(await this.trees.list())
    const pointer = await this.#home.pointer()
    if (pointer !== null) await this.#linkLive(pointer)
  }

  async perform(command: FileCommand): Promise<Event | null> {
    try {
      return await this.#perform(command)
    } catch (error) {
      const reason = journalReasonOf(error)
      if (reason === null) throw error
      if (command.tag === 'flip') return { tag: 'flip-failed', seq: command.pointer.seq, reason }
      if (command.tag === 'gc' || command.tag === 'discard') return null
      const { op, release } = command
      const message = error instanceof Error ? error.message : String(error)
      this.#options.log?.('release-refused', { release, reason, message })
      const errno = error instanceof Error ? errnoOf(error.cause) : null
      const isLauncherOld = isOtaError(error) && error.facts['kind'] === 'old-launcher'
      const kind = isLauncherOld ? 'old-launcher' : undefined
      this.#options.failures?.record({ release, source: 'install', kind, message, errno })
      if (command.tag === 'verify' && isOtaError(error, 'HASH_MISMATCH')) {
        await this.#home.discard(op)
        return { tag: 'hash-differs', op }
      }
      return { tag: 'failed', op, reason }
    }
  }

  /** The run spec that the current configuration gives an installed release. */
  async currentSpec(release: string): Promise<RunSpec> {
    const { deadlines = null, policy } = this.#options.release(release) ?? {}
    const ota = withFastTimers(await readOtaJson(this.#disk, this.#home.tree(release)), policy)
    const spec = await this.#createSpec({ release, ota, deadlines })
    await this.#checkSpec(spec)
    return spec
  }

  /**
   * Applies the current configuration to an installed release before it restarts. On failure the
   * old run spec stays, so that bad config cannot keep the app down.
   */
  async reapplyConfig(release: string): Promise<void> {
    // An unreadable tree is left for verification to report.
    await orNull(() => this.trees.removeCaches(release))
    try {
      const spec = await this.currentSpec(release)
      if (await writeRunSpec(this.#disk, this.#home.runSpec(release), spec)) {
        this.#options.log?.('config-in-force', { release })
      }
    } catch (error) {
      if (!isOtaError(error)) throw error
      this.#options.log?.('config-not-in-force', { release, message: error.message })
    }
  }

  /** Describes the disk space missing for a release; empty if there is enough. */
  async describeDiskShortfall(release: string): Promise<string> {
    if (this.#options.release(release) === null) return ''
    const error = await attempt(() => this.#preflight(release))
    return isOtaError(error, 'NO_SPACE') ? error.message : ''
  }

  /** Hashes an installed tree again. Returns the failure reason, or null. */
  async verifyInstalled(release: string, startedMs = 0): Promise<Reason | null> {
    if (this.#options.release(release) === null) return null
    return journalReasonOf(await attempt(() => this.trees.verify(release, startedMs)))
  }

  /** Call it before a release's code runs outside the jail. */
  async prepareToRun(release: string, options: { readonly isUpgrade: boolean }): Promise<void> {
    if (!(await this.#options.runners.writesToTree(this.#site, release))) return
    const missingDisk = await this.#options.findMissingDisk?.(release)
    if (missingDisk) throw new OtaError('DISK_MISSING', missingDisk)
    await this.trees.openWritable(release, this.#options.user ?? null)
    await this.persistent.adopt(release, options)
    await this.trees.manifests.markRun(release)
  }

  async #perform(command: FileCommand): Promise<Event | null> {
    switch (command.tag) {
      case 'preflight':
        await this.#withRoom(command.release, () => this.#preflight(command.release))
        return { tag: 'preflighted', op: command.op }
      case 'verify': {
        const { op, release } = command
        const work = this.#home.work(op)
        const expected = this.#expected(release)
        if ((await this.#disk.stat(work)) !== null) await this.trees.admit(release, work, expected)
        else await this.trees.verify(release)
        return { tag: 'verified', op }
      }
      case 'place':
        await this.#protect([command.release])
        await this.#home.place(command.op, command.release)
        await this.onTreesChanged?.()
        return { tag: 'placed', op: command.op }
      case 'prepare':
        return await this.#prepare(command)
      case 'flip':
        return await this.#flip(command.pointer)
      case 'gc':
        await this.#collect(command.keep)
        return null
      case 'discard':
        await this.#home.discard(command.op)
        return null
      default:
        return null
    }
  }

  /** Checks disk space before the fetch, including room for a copy of the state. */
  async #preflight(release: string): Promise<void> {
    const { bytes, entries } = this.#expected(release)
    const pointer = await this.#home.pointer()
    const state = pointer === null ? null : await this.#copySize(pointer)
    await this.#home.preflight({ bytes, entries, ...(state === null ? {} : { state }) })
  }

  async #withRoom(release: string, check: () => Promise<void>): Promise<void> {
    await (this.#options.withRoom?.(release, this.#home.path, check) ?? check())
  }

  /** The size of the live state; null if its class is never copied. */
  async #copySize({ release, gen }: Pair): Promise<Awaited<ReturnType<Home['stateSize']>> | null> {
    const path = this.#home.runSpec(release)
    if ((await this.#disk.stat(path)) === null) return await this.#home.stateSize(gen)
    const { stateClass } = await readRunSpec(this.#disk, path)
    const isCopied = stateClass === 'snapshot' || stateClass === 'append-only'
    return isCopied ? await this.#home.stateSize(gen) : null
  }

  async #prepare({ op, release, from }: Extract<Command, { tag: 'prepare' }>): Promise<Event> {
    const { deadlines = null, policy } = this.#expected(release)
    const ota = withFastTimers(await readOtaJson(this.#disk, this.#home.tree(release)), policy)
    await this.#options.check?.(this.#home.tree(release))
    checkEligibility(ota, this.#localFor(release), this.#options.facts)
    const spec = await this.#createSpec({ release, ota, deadlines })
    if (from !== null && (await this.#losesProcess(from.release, spec)))
      return { tag: 'failed', op, reason: 'no-process' }
    const before = from === null ? null : await this.#stateOf(from)
    const gen = from?.gen ?? ''
    const plan = planHandover({ spec, rules: ota.state, before, gen })
    await this.#checkSpec(spec)
    if (from !== null) await this.#checkAddresses(from.release, spec)
    if (plan.transition && from !== null) {
      const state = await this.#home.stateSize(from.gen)
      await this.#withRoom(release, () => this.#home.preflight({ bytes: 0, state }))
    }
    await writeParams(this.#disk, this.#home, { release, ota })
    await writeRunSpec(this.#disk, this.#home.runSpec(release), spec)
    await this.trees.openWritable(release, this.#options.user ?? null)
    await this.persistent.link(release)
    await this.#options.runners.of(spec).install?.(installationOf(this.#site, spec))
    if (from !== null) {
      const restarts = await this.#needsRestart(spec, from.release)
      return { tag: 'prepared', op, plan: { ...plan, restarts } }
    }
    const { schema, class: kind } = ota.state
    const fresh = await this.#home.gens.forFirstInstall({ schema, class: kind, from: null, op })
    return { tag: 'prepared', op, plan: { ...plan, gen: fresh } }
  }

  /** A rollback is never refused: the process that it lacks may be the reason for it. */
  async #losesProcess(from: string, spec: RunSpec): Promise<boolean> {
    const { release, selected } = spec
    const { policy } = this.#expected(release)
    if (selected === undefined || isRollbackPlan(policy)) return false
    const running = await orNull(() => readRunSpec(this.#disk, this.#home.runSpec(from)))
    const name = running && lostProcess(running, spec)
    if (name === null) return false
    const message = `the release has no process "${name}", which this node is set up to run; keep the process until the node has another, from: ota-node setup --processes NAMES`
    this.#options.log?.('release-refused', { release, reason: 'no-process', message })
    this.#options.failures?.record({ release, source: 'install', message })
    return true
  }

  get #site(): Site {
    return { disk: this.#disk, home: this.#home }
  }

  async #createSpec(candidate: Candidate): Promise<RunSpec> {
    const runner = this.#options.runners.accepting(candidate.ota)
    const spec = await runner.createSpec(candidate, this.#localFor(candidate.release), this.#site)
    return (await this.#options.writes?.applyTo(spec)) ?? spec
  }

  async #checkSpec(spec: RunSpec): Promise<void> {
    const [runner, app] = [this.#options.runners.of(spec), installationOf(this.#site, spec)]
    await runner.checkSpec?.(app)
    checkStart(app)
    if (runner.program && this.#options.launcherAge?.() === 'unfit') throw oldLauncherError()
  }

  /** An older launcher would report the new addresses without serving them. */
  async #checkAddresses(from: string, spec: RunSpec): Promise<void> {
    if (this.#options.launcherAge?.() !== 'fixed-addresses') return
    const running = await this.#options.runners.lookUp(this.#site, from)
    if (running?.spec.listen.length && !haveSameAddresses(running.spec, spec))
      throw oldLauncherError()
  }

  async #collect(keep: readonly string[]): Promise<void> {
    const remaining = await this.trees.keepOnly(keep)
    await this.#home.gc(remaining)
    await this.onTreesChanged?.()
    for (const runner of this.#options.runners.all) await runner.collect?.(this.#site, remaining)
  }

  /** The operator's settings and the channel's variables, with the shadow forced on if the signers require it. */
  #localFor(release: string): LocalApp {
    const local = withVariables(this.#options.local(), this.#options.variablesOf?.(release) ?? [])
    const needsShadow = this.#options.release(release)?.policy?.approvals.shadow === 'require'
    return needsShadow ? { ...local, shadow: 'require' } : local
  }

  /** False if the running app can apply the release as a parameter update. */
  async #needsRestart(spec: RunSpec, from: string): Promise<boolean> {
    const { release, level } = spec
    if (this.#options.runners.of(spec).program?.restartsForParams === true) return true
    // Workers and scheduled jobs have no control stream.
    if (spec.processes !== undefined) return true
    const { kind } = this.#expected(release)
    if (kind !== 'params' || level < 2) return true
    const change = { from, to: release }
    const restart = await restartForParams(this.#disk, this.#home, change)
    return restart === 'all' || !(await isSameCode(this.#disk, this.#home, change))
  }

  /** The running version's state rules. The generation name gives the schema as a fallback. */
  async #stateOf(from: Pair): Promise<StateBefore> {
    try {
      const { state } = await readOtaJson(this.#disk, this.#home.tree(from.release))
      return { schema: state.schema, rules: state }
    } catch (error) {
      // Damage to the old tree is not the new release's fault.
      if (journalReasonOf(error) !== 'tree-rule') throw error
      return { schema: Number(from.gen.split('-')[0]), rules: null }
    }
  }

  /** Replaces `current`, then updates the links `state/live` and `release`. */
  async #flip(pointer: Pointer): Promise<Event> {
    const { seq } = pointer
    const current = await this.#home.pointer()
    const isSame = current?.seq === seq
    const isRollback =
      current?.prev?.release === pointer.release && current.release !== pointer.release
    // After a failed rollback, the same op returns to the release that it had left.
    const isReturn = current?.op === pointer.op && current.release === pointer.prev?.release
    if (!isSame && !isRollback && !isReturn && pointer.phase === 'trial' && current !== null) {
      const hookRan = (await this.#home.gens.metaOf(pointer.gen))?.op === pointer.op
      if (!hookRan && !(await this.#runHook('before', pointer))) {
        return { tag: 'flip-failed', seq, reason: 'hook' }
      }
    }
    await this.#home.withReserve(async () => {
      // Keep data written since the hand-over for the operator to inspect.
      if ((isRollback || isReturn) && current.gen !== pointer.gen) {
        await this.#home.gens.reject(current.gen)
        await this.#home.gens.reinstate(pointer.gen)
      }
      await this.#disk.writeDurable(`${this.#home.path}/current`, encodePointer(pointer))
    })
    await this.#linkLive(pointer)
    const isCommitted = pointer.phase === 'committed' && pointer.prev !== null && !isRollback
    if (isCommitted && current?.phase === 'trial') await this.#runHook('after', pointer)
    return { tag: 'flipped', seq }
  }

  /** Data that other programs may be reading already stays open, and `status` warns of that. */
  async #protect(releases: readonly string[]): Promise<void> {
    if (!releases.some((release) => this.#options.release(release)?.isPrivate === true)) return
    const hasData = (await this.#disk.stat(`${this.#home.path}/data`))?.type === 'link'
    const { mode = 0 } = (await this.#disk.stat(`${this.#home.path}/versions`)) ?? {}
    this.isExposed = hasData && (mode & 0o001) !== 0
    if (!this.isExposed) await this.#home.closeVersions()
  }

  /** Best effort: the next flip repairs the links. */
  async #linkLive({ release, gen }: Pair): Promise<void> {
    await orNull(async () => {
      await this.#home.linkRelease(release)
      await this.#home.gens.linkLive(gen)
    })
  }

  /** Runs the operator's hook and returns whether it succeeded. */
  async #runHook(when: 'before' | 'after', pointer: Pointer): Promise<boolean> {
    const { op, release, gen, prev } = pointer
    const state = this.#home.gens.path(prev?.gen ?? gen)
    const change = { op, release, from: prev?.release ?? '', state }
    const hooks = this.#options.hooks?.()
    if (hooks === undefined) return await runLocalHook(this.#options, when, change)
    return await (when === 'before' ? hooks.beforeFlip(change) : hooks.afterTrial(change))
  }

  #expected(release: string): ReleaseFacts {
    const expected = this.#options.release(release)
    if (expected !== null) return expected
    throw new OtaError('NOT_ELIGIBLE', `release ${release} has no artifact for this platform`)
  }
}
