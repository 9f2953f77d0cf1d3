import { shellQuote } from '../../../core/base/shell.ts'
import { inBackground } from '../../../core/base/resource.ts'
import type { Command } from '../../../core/cutover/commands.ts'
import type { Event } from '../../../core/cutover/events.ts'
import { AssetStore, type AssetStoreDeps } from './asset-store.ts'
import type { FileExecutor } from './file-executor.ts'
import {
  ReleaseCommand,
  type ReleaseCommandDeps,
  type RunReleaseCommand
} from './release-command.ts'
import { PeerCommands } from '../health/peer-commands.ts'
import { TestRunner, type TestRunnerDeps } from '../health/test-runner.ts'
import { VerifyCommand } from '../health/verify-command.ts'
import { releasesOfCommands } from '../home/running-commands.ts'
import { WrittenFiles } from '../trees/written-files.ts'
import { journalReasonOf } from '../diagnostics/journal-reason.ts'

interface ReleaseFoldersDeps extends ReleaseCommandDeps {
  readonly launcher: AssetStoreDeps['launcher'] & TestRunnerDeps['launcher']
  readonly files: FileExecutor
  readonly emit: (event: Event) => void
}

/** Lets the app start first. */
const firstCheckMs = 3_000

/** Readies release folders for running, watches what is written to them, and collects them. */
export class ReleaseFolders {
  readonly command: ReleaseCommand
  readonly verifyCommand: VerifyCommand
  readonly peerCommands: PeerCommands
  readonly written: WrittenFiles
  readonly assets: AssetStore
  readonly #deps: ReleaseFoldersDeps

  constructor(deps: ReleaseFoldersDeps) {
    this.#deps = deps
    this.command = new ReleaseCommand(deps)
    this.verifyCommand = new VerifyCommand(deps)
    this.peerCommands = new PeerCommands(deps)
    this.written = new WrittenFiles(deps)
    this.assets = new AssetStore({ ...deps, trees: deps.files.trees })
    deps.files.onTreesChanged = async () => await this.assets.sync()
  }

  get warnings(): readonly string[] {
    const { files, home } = this.#deps
    const remedy = `admit its readers as the setup guide shows, run chmod o-x ${shellQuote(`${home.path}/versions`)} and reload`
    const exposed = files.isExposed ? [`every user can read this private release; ${remedy}`] : []
    return [...exposed, ...this.assets.warnings]
  }

  async open(): Promise<void> {
    await this.#deps.files.open()
    await this.peerCommands.record.load()
    new TestRunner(this.#deps).endLeftovers()
    this.written.watch(firstCheckMs)
    this.assets.sync().catch(inBackground)
  }

  /** Returns at once: the command must not delay a restart or rollback of the running version. */
  runCommand(command: RunReleaseCommand): void {
    this.command
      .perform(command)
      .then((event) => event !== null && this.#deps.emit(event))
      .catch(inBackground)
  }

  /** Returns false if the start has failed. An installed release starts in any case. */
  async prepareStart({ slot, release, restart }: Command & { tag: 'start' }): Promise<boolean> {
    const { log, files, failures, emit } = this.#deps
    try {
      await files.prepareToRun(release, { isUpgrade: !restart })
      if (this.written.paths.length > 0) this.written.watch()
      return true
    } catch (error) {
      const reason = journalReasonOf(error)
      if (reason === null || !(error instanceof Error)) throw error
      log('paths-not-linked', { release, message: error.message })
      if (restart) return true
      failures.record({ release, source: 'install', message: error.message })
      emit({ tag: 'start-failed', slot, reason })
      return false
    }
  }

  async keepOnly(releases: readonly string[]): Promise<void> {
    const { running } = this.command
    const used = [...releases, ...releasesOfCommands(this.#deps.home)]
    const keep = running === null ? used : [...used, running]
    await this.#deps.files.perform({ tag: 'gc', keep })
    this.written.onCollected()
  }

  async close(): Promise<void> {
    this.command.close()
    await this.assets.close()
    await this.written.close()
  }
}
