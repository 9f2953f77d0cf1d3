import * as fs from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { noop } from '../../../core/base/noop.ts'
import { isOtaError, attempt } from '../../../core/base/errors.ts'
import type { Command } from '../../../core/cutover/commands.ts'
import { lacksModule } from '../../launcher/measure/missing-service.ts'
import { lacksMemory } from '../requirements/memory-check.ts'
import { readOtaJson, readRunSpec } from '../spec/runspec.ts'
import { onDisk } from '../../system/system-errors.ts'
import { chownForJail } from '../../sandbox/jail/spawn.ts'
import type { Hook } from '../../../core/records/ota-json/types.ts'
import { createDecoyState, skippedShadow, type JailRunResult } from './jail-run.ts'
import { copyHiddenData, hasHiddenData, type DataCopy } from './hidden-data.ts'
import { evaluateShadow, needsService, triedToConnect, type ShadowVerdict } from './verdict.ts'
import { readShadowReport } from './report.ts'
import type { Staging } from './jail-layout.ts'
import { prepareShadowState, type PreparedState } from './state.ts'
import type { RunSpec } from '../spec/runspec-format.ts'
import type { PreInstallOptions } from './options.ts'
import { installationOf } from '../spec/installation.ts'
import { shippedPaths } from '../../../core/artifact/shipped-files.ts'
import type { Mount } from '../../sandbox/jail/job.ts'
import { copyAsWritable, ownFolders } from '../home/writable-folders.ts'

export interface ShadowResult {
  readonly end: JailRunResult
  readonly verdict: ShadowVerdict
  readonly prepared: PreparedState | null
}

type ShadowCommand = Extract<Command, { tag: 'shadow' }>

interface RunOptions {
  readonly onReady?: () => void
  readonly data?: DataCopy | null
  /** It runs before the app, on the same folders. Its failure is the result, unless `isOptional`. */
  readonly command?: (Hook & { readonly isOptional: boolean }) | undefined
}

interface Repetition {
  readonly windowMs: number
  readonly writable: boolean
  /** With the release command, and with copies of all the app's data. */
  readonly isComplete: boolean
}

/**
 * Runs a shadow: a test start of a release in a sandbox without a network (the jail). If it fails there, the
 * node repeats the run with the release command and the app's data, if the first run lacked them. It then
 * tries the running version as a baseline, since the jail may be the cause.
 */
export class ShadowRunner {
  readonly #deps: PreInstallOptions
  readonly #command: ShadowCommand
  readonly #signal: AbortSignal

  constructor(deps: PreInstallOptions, command: ShadowCommand, signal: AbortSignal) {
    this.#deps = deps
    this.#command = command
    this.#signal = signal
  }

  /** The result is meaningless if the signal was aborted. */
  async evaluate(snapshot: PreparedState | null): Promise<ShadowResult> {
    const { clock, disk, home, sandboxOf } = this.#deps
    const { op, release, from, shadow, egress } = this.#command
    const onReady = (): void => this.#deps.onEvent({ tag: 'shadow-ready', op })
    const spec = await readRunSpec(disk, home.runSpec(release))
    const ota = await readOtaJson(disk, home.tree(release))
    const before = from === null ? null : await readShadowReport(disk, home.path, from.release)
    const startMs = clock.steadyMs()
    let prepared = snapshot
    let end = lacksMemory(before?.meters.rssBytes ?? 0)
      ? skippedShadow('free memory is below 1.5 times what the previous version used')
      : await this.#run(spec, prepared, { onReady })
    if (end.answer === 'fail' && end.written.length === 0 && prepared?.state.tag === 'live') {
      const copy = await this.#freshState(release, true)
      // An app cannot be tested on a copy that lacks its corestore.
      if (copy?.facts.excluded.length === 0) {
        prepared = copy
        end = await this.#run(spec, copy, { onReady })
      }
    }
    const app = installationOf(this.#deps, spec, from?.gen)
    const rules = {
      shadow,
      egress,
      expect: spec.expect,
      struck: ota.network.expect.filter((destination) => !spec.expect.includes(destination)),
      forbidden: spec.strike ?? [],
      variables: Object.values(spec.env),
      isFirstInstall: from === null,
      before: before?.seen?.destinations ?? [],
      readOnly: prepared?.state.tag === 'live',
      hidden: (await sandboxOf(spec)?.hiddenDependency?.(app, end)) ?? null
    }
    const windowMs = Math.min(spec.shadow.windowMs, Math.ceil(2 * (clock.steadyMs() - startMs)))
    const isComplete =
      evaluateShadow(end, rules).shadow === 'fail' &&
      end.written.length === 0 &&
      end.reason !== 'over-limit' &&
      (ota.release !== undefined || (await hasHiddenData(this.#deps, { release, ota, from })))
    const how = { windowMs, writable: !rules.readOnly, isComplete }
    const lacking = isComplete ? await this.#findExcuse(spec, how) : null
    const verdict = evaluateShadow(end, { ...rules, lacking })
    const isClean = verdict.reason === null && verdict.egress !== 'fail'
    if (isClean || from === null) return { end, verdict, prepared }
    this.#deps.log('shadow-baseline', { op, release: from.release })
    const baseline = (await this.#repeat(from.release, how)).end
    return { end, verdict: evaluateShadow(end, { ...rules, lacking, baseline }), prepared }
  }

  /** Null if the release also fails after its release command, and with the app's data. */
  async #findExcuse(spec: RunSpec, how: Repetition): Promise<string | null> {
    const { log, sandboxOf } = this.#deps
    const { op, release, from } = this.#command
    log('shadow-repeated', { op, release })
    const { end, hasData } = await this.#repeat(release, how)
    if (end.answer === 'pass') return 'the app needs its release command or its data to start'
    if (end.answer === 'unavailable') return end.why
    if (triedToConnect(end)) return needsService
    const app = installationOf(this.#deps, spec, from?.gen)
    const hidden = (await sandboxOf(spec)?.hiddenDependency?.(app, end)) ?? null
    if (hidden !== null) return `the app needs ${hidden}, which the jail does not provide`
    return hasData || lacksModule(end.output)
      ? null
      : "the app's data cannot be copied into the jail"
  }

  /** Empty stand-ins for the release's persistent paths; null if it has none. */
  async #persist(tree: string, folder: string): Promise<string | null> {
    const { disk } = this.#deps
    const { persist } = await readOtaJson(disk, tree)
    if (persist === undefined) return null
    const root = join(folder, 'persist')
    await disk.remove(root)
    for (const path of ['.', ...persist.folders, ...persist.files.map(dirname)]) {
      await disk.makeFolder(join(root, path))
    }
    return root
  }

  /** What a shadow caches would name the jail's paths, so it gets copies of its own. */
  async #writable(tree: string, folder: string): Promise<readonly Mount[]> {
    const { disk } = this.#deps
    const root = join(folder, 'writable')
    await disk.remove(root)
    const mounts = (await ownFolders(disk, tree)).map((at) => ({ path: join(root, at), at }))
    for (const { path, at } of mounts) {
      await copyAsWritable(disk, join(shippedPaths(tree).files, at), path)
    }
    return mounts
  }

  /** Runs a version on fresh copies. The window must cover the candidate's first run. */
  async #repeat(
    release: string,
    { windowMs, writable, isComplete }: Repetition
  ): Promise<{ readonly end: JailRunResult; readonly hasData: boolean }> {
    const { disk, home } = this.#deps
    const { op, from } = this.#command
    const result = await attempt(async () => {
      const spec = await readRunSpec(disk, home.runSpec(release))
      const ota = await readOtaJson(disk, home.tree(release))
      const state = await this.#freshState(release, writable)
      const data =
        isComplete && state !== null
          ? await copyHiddenData(this.#deps, { release, ota, from }, home.snapshots(op))
          : null
      const isOptional = release !== this.#command.release
      const command = isComplete ? ota.release && { ...ota.release, isOptional } : undefined
      const shortened = { ...spec, shadow: { ...spec.shadow, windowMs } }
      return { end: await this.#run(shortened, state, { data, command }), hasData: data !== null }
    })
    return isOtaError(result) ? { end: skippedShadow(result.message), hasData: false } : result
  }

  /** Replaces all copies of this operation, so that a second run needs no more disk space. */
  async #freshState(release: string, writable: boolean): Promise<PreparedState | null> {
    if (this.#signal.aborted) return null
    const { disk, home } = this.#deps
    const { op, from } = this.#command
    await disk.remove(home.snapshots(op))
    const prepared = await prepareShadowState(this.#deps, { op, release, from, writable })
    return prepared.tag === 'shown' ? prepared : null
  }

  async #run(
    spec: RunSpec,
    prepared: PreparedState | null,
    { onReady = noop, data = null, command }: RunOptions
  ): Promise<JailRunResult> {
    const { disk, home, log, jail, watches, slackMs } = this.#deps
    const { op, from, shadow, egress } = this.#command
    const sandbox = this.#deps.sandboxOf(spec)
    if (sandbox === undefined) return skippedShadow('it has no program')
    if (prepared === null) return skippedShadow('there is no copy of the state')
    const found = await jail()
    if (found.tag === 'none') return skippedShadow(`there is no jail: ${found.why}`)
    const folder = home.snapshots(op)
    await disk.makeFolder(folder, 0o700)
    const gen = from?.gen ?? `${spec.schema}-0`
    const places = home.places(spec.release, gen)
    const decoy = from === null ? null : { path: join(folder, 'bait'), at: places.state }
    if (decoy !== null) {
      await disk.remove(decoy.path)
      await createDecoyState(places.state, decoy.path)
    }
    const staging: Staging = {
      app: installationOf(this.#deps, spec, gen),
      config: await this.#config(places.config, folder, found.jail.path),
      state: data?.state ? { tag: 'folder', path: data.state } : prepared.state,
      persist: data?.persist ?? (await this.#persist(places.tree, folder)),
      writable: [...(data?.mounts ?? []), ...(await this.#writable(places.tree, folder))],
      decoy,
      scratch: join(folder, 'stage'),
      isOptional: shadow !== 'require' && egress !== 'require',
      watch: egress === 'off' ? null : await watches(found.jail)
    }
    const options = { log, signal: this.#signal, slackMs, onReady }
    if (command !== undefined) {
      const end = await sandbox.runShadow(found.jail, { ...staging, command }, options)
      const hasSucceeded = end.answer === 'pass' && !triedToConnect(end) && end.written.length === 0
      if (!hasSucceeded && !command.isOptional)
        return skippedShadow('the release command does not succeed in the jail')
    }
    return await sandbox.runShadow(found.jail, staging, options)
  }

  /** The jail's user is never root, so it gets a readable copy of root's configuration files. */
  async #config(config: string, folder: string, path: string): Promise<string | null> {
    const { disk } = this.#deps
    if ((await disk.stat(config))?.type !== 'folder') return null
    if (process.getuid?.() !== 0) return config
    const copy = join(folder, 'config')
    await onDisk('copy', config, async () => {
      await disk.remove(copy)
      await fs.cp(config, copy, { recursive: true, verbatimSymlinks: true, errorOnExist: true })
    })
    await chownForJail(copy, path)
    return copy
  }
}
