import { basename, join } from 'node:path'
import { shellQuote } from '../../../../core/base/shell.ts'
import { isDataRelease } from '../../../../core/records/ota-json/data-release.ts'
import { unreachable } from '../../../../core/base/assert.ts'
import { inBackground } from '../../../../core/base/resource.ts'
import type { SlotName } from '../../../../core/cutover/state.ts'
import { SECOND } from '../../../../core/base/units.ts'
import { isOtaError, attempt } from '../../../../core/base/errors.ts'
import type { Reason } from '../../../../core/cutover/failure-reasons.ts'
import { systemPath } from '../../../sandbox/jail/system-mounts.ts'
import { runBounded } from '../../../system/run-bounded.ts'
import {
  describeValidationFailure,
  modifiedByValidation
} from '../../../system/validation-failure.ts'
import { finding, type Finding } from '../../diagnostics/finding.ts'
import { appProgram, liveSuspects, programsOf } from '../../requirements/suspects.ts'
import type { Requirement } from '../../requirements/requirement.ts'
import type {
  Runner,
  RunnerContext,
  RunnerService,
  SlotCommand,
  SlotExecutor,
  StartCommand,
  HandoverCheck,
  HandoverCheckCommand,
  RunnerCheck
} from '../../runner/runner.ts'
import { installationOf, type Installation, type Site } from '../../spec/installation.ts'
import { mergeRunSpec, noLocalApp } from '../../spec/runspec.ts'
import type { RunSpec } from '../../spec/runspec-format.ts'
import { spawnOrder } from '../../spec/environment.ts'
import { Activation } from './activation.ts'
import { DataKeeper } from './data-keeper.ts'
import { readDataView, checkLinkIsFree, type DataView } from './data-link.ts'
import {
  isDataSpec,
  readDataSpec,
  permissionFor,
  serviceSettingsOf,
  serviceSpec
} from './data-spec.ts'
import { ManagedService, type ServiceView, type ManagedServiceDeps } from './managed-service.ts'
import { checkPrivilege, refuseActivate, type Refusal } from './activate-command.ts'

/** Checks a new release before the switch. Records a failure, and returns its reason or null. */
async function validateRelease(
  deps: RunnerContext,
  app: Installation,
  signal: AbortSignal
): Promise<Reason | null> {
  const { release } = app.spec
  deps.failures.clear(release)
  const refusal = await findRefusal(deps, app, signal)
  if (refusal === null || signal.aborted) return null
  const { reason, ...failure } = refusal
  deps.failures.record({ ...failure, release, source: 'install' })
  deps.log('release-refused', { release, reason, message: failure.message })
  return reason
}

async function findRefusal(
  deps: RunnerContext,
  { spec, gen, paths }: Installation,
  signal: AbortSignal
): Promise<Refusal | null> {
  const { disk, home, verify } = deps
  const service = serviceSettingsOf(spec)
  const error = await attempt(() => checkLinkIsFree(disk, home.path))
  if (isOtaError(error)) return { reason: 'denied', message: error.message }
  const denial = service && refuseActivate(deps, service.activate)
  if (denial !== null || spec.validate === undefined) return denial
  const { cwd, env } = spawnOrder(spec, gen, paths)
  const timeMs = service?.validateMs ?? spec.startTimeoutMs
  const { end, output } = await home.commands.run(spec.validate, { cwd, env, timeMs, signal })
  const message = describeValidationFailure(end, timeMs)
  if (message !== null) {
    return { reason: 'validation', message, exitCode: end.exit, signal: end.signal, output }
  }
  const reason = await verify(spec.release)
  if (reason === null) return null
  return reason === 'tree-rule'
    ? { reason: 'validation', message: modifiedByValidation, output }
    : { reason, message: 'the files could not be read after the validation' }
}

/** The systemd unit that the `output` of an `activate` command reports as missing. */
function unitSuspects(output: string): readonly Requirement[] {
  const subject = /\bUnit (\w[\w@:.\\-]*) not found\./.exec(output)?.[1]
  return subject === undefined ? [] : [{ kind: 'runner', check: 'unit', subject }]
}

const checkUnit: RunnerCheck = async (unit) => {
  const show = ['systemctl', 'show', '--value', '--property=LoadState', unit]
  const bounds = { cwd: '/', env: { PATH: systemPath }, timeMs: 4 * SECOND }
  if ((await runBounded(show, bounds)).output.trim() !== 'not-found') return null
  const text = `the unit ${unit} is not installed`
  return { reason: 'runtime', text, remedy: 'install it, and run: systemctl daemon-reload' }
}

/**
 * Validates an upgrade that has an `activate` command. Its handover is exclusive, so the release
 * starts only after the switch, which is too late for that. A first install starts before it.
 */
class HandoverValidation implements HandoverCheck {
  readonly #deps: RunnerContext
  /** Not journaled: a new daemon validates again. */
  #passedOp: number | null = null
  #running = new AbortController()

  constructor(deps: RunnerContext) {
    this.#deps = deps
  }

  async isDue(op: number, release: string): Promise<boolean> {
    if (op === this.#passedOp || this.#deps.state().pointer === null) return false
    return (await this.#serviceSpec(release)) !== null
  }

  async begin({ op, release, gen }: HandoverCheckCommand): Promise<boolean> {
    const spec = await this.#serviceSpec(release)
    if (spec === null) return false
    const app = installationOf(this.#deps, spec, gen)
    this.close()
    this.#running = new AbortController()
    this.#validate(op, app, this.#running.signal).catch(inBackground)
    return true
  }

  close(): void {
    this.#running.abort()
  }

  async #validate(op: number, app: Installation, signal: AbortSignal): Promise<void> {
    const { emit, state } = this.#deps
    const reason = await validateRelease(this.#deps, app, signal)
    if (signal.aborted || state().op?.op !== op) return
    if (reason !== null) return emit({ tag: 'failed', op, reason })
    this.#passedOp = op
    emit({ tag: 'release-command-done', op })
  }

  /** Null for another kind of release. An unreadable run spec fails the start instead. */
  async #serviceSpec(release: string): Promise<RunSpec | null> {
    const spec = await readDataSpec(this.#deps, release)
    return spec !== null && serviceSettingsOf(spec) !== null ? spec : null
  }
}

interface Occupant {
  /** Aborting stops the validation. */
  readonly controller: AbortController
  readonly service: ManagedService | null
}

/**
 * Executes the slot commands of a cutover for data releases, which occupy a slot without a process.
 * Plain data is healthy once it is validated. With `activate`, the service decides.
 */
class DataSlots implements SlotExecutor {
  readonly #deps: ManagedServiceDeps
  readonly #occupants = new Map<SlotName, Occupant>()

  constructor(deps: ManagedServiceDeps) {
    this.#deps = deps
  }

  /** The service that was started last; null if no release in a slot has one. */
  get serviceView(): ServiceView | null {
    return [...this.#occupants.values()].findLast(({ service }) => service)?.service?.view ?? null
  }

  start({ slot, restart }: StartCommand, app: Installation): void {
    const { emit, state } = this.#deps
    const { controller, service } = this.#occupy(slot, app)
    // Only a release on trial is validated, so that a rollback cannot fail.
    const isValidated = restart || (service !== null && state().pointer !== null)
    const admit = async (): Promise<void> => {
      const reason = isValidated ? null : await validateRelease(this.#deps, app, controller.signal)
      if (controller.signal.aborted) return
      if (reason !== null) emit({ tag: 'start-failed', slot, reason })
      else if (service === null) emit({ tag: 'healthy', slot })
      else await service.start(restart)
    }
    admit().catch(inBackground)
  }

  async perform(command: SlotCommand): Promise<void> {
    const { emit, activation, keeper } = this.#deps
    const { slot } = command
    switch (command.tag) {
      case 'keep':
        return
      case 'end': {
        const release = this.#occupants.get(slot)?.service?.release
        this.vacate(slot)
        // The cutover restarts a failing release by ending it without a drain.
        if (release !== undefined && !command.drain) await activation.invalidate(release)
        if (release !== undefined) keeper.unpin(release)
        return emit({ tag: 'ended', slot })
      }
      // The remaining commands need a process that answers.
      case 'release':
        return emit({ tag: 'release-timeout', slot })
      case 'takeover':
      case 'resume':
        return emit({ tag: 'takeover-timeout', slot })
      case 'update-params':
        return emit({ tag: 'refused', slot })
      default:
        return unreachable(command)
    }
  }

  /** A service that has not loaded the release is left to be started. */
  async adopt(slot: SlotName, app: Installation): Promise<'healthy' | 'starting' | null> {
    if (serviceSettingsOf(app.spec) === null) return 'healthy'
    if (!(await this.#deps.activation.isDone(app.spec.release))) return null
    this.#occupy(slot, app).service?.start(true).catch(inBackground)
    return 'starting'
  }

  /** Stops the command and the probes of every release but the one that the link is about to name. */
  stopServicesExcept(release: string | null): void {
    for (const { service } of this.#occupants.values()) {
      if (service?.release !== release) service?.stop()
    }
  }

  vacate(slot: SlotName): void {
    const occupant = this.#occupants.get(slot)
    occupant?.controller.abort()
    occupant?.service?.stop()
    this.#occupants.delete(slot)
  }

  close(): void {
    for (const slot of this.#occupants.keys()) this.vacate(slot)
  }

  #occupy(slot: SlotName, app: Installation): Occupant {
    const settings = serviceSettingsOf(app.spec)
    const service = settings && new ManagedService(this.#deps, slot, app, settings)
    const occupant = { controller: new AbortController(), service }
    this.#occupants.set(slot, occupant)
    return occupant
  }
}

export interface DataStatus {
  /** Where other programs read a data release. Absent if none is in use. */
  readonly data?: DataView
  /** Present if that release has an `activate` command. */
  readonly service?: ServiceView
}

/** Releases without a program, which other programs read through the link `data` in the home. */
export const dataRunner: Runner = {
  accepts: isDataRelease,
  owns: isDataSpec,
  writesToTree: false,
  async createSpec(candidate, local) {
    const { activate } = candidate.ota
    if (activate !== undefined) return serviceSpec(candidate, activate, local)
    // Of the operator's settings, only the environment applies to a validation command.
    return mergeRunSpec(candidate, { ...noLocalApp, env: local.env })
  },
  requirements,
  checks: {
    privilege: async (command, home, local) => checkPrivilege(command, home, local),
    unit: checkUnit
  },
  async suspects(app, failure) {
    const suspects = liveSuspects(app, failure, requirements(app))
    if (serviceSettingsOf(app.spec) === null) return suspects
    return [...unitSuspects(failure.output), ...suspects.filter(appliesToService)]
  },
  doctor: async (site, installed) =>
    installed === null ? [] : [await checkLink(site, installed.release)],
  async status({ disk, home }): Promise<DataStatus> {
    const data = await readDataView(disk, home.path)
    return data === null ? {} : { data }
  },
  open
}

function open(context: RunnerContext): RunnerService {
  const activation = new Activation(context)
  const onMove = (release: string | null): void => slots.stopServicesExcept(release)
  const keeper = new DataKeeper({ ...context, activation, onMove })
  const slots: DataSlots = new DataSlots({ ...context, activation, keeper })
  const handoverCheck = new HandoverValidation(context)
  return {
    slots,
    handoverCheck,
    start: async () => await keeper.maintain(),
    onFlipped: async (pointer) => await keeper.onFlipped(pointer),
    releasesInUse: async () => await keeper.releasesInUse(),
    status: (): DataStatus => (slots.serviceView === null ? {} : { service: slots.serviceView }),
    close() {
      for (const part of [keeper, slots, handoverCheck, activation]) part.close()
    }
  }
}

function requirements(app: Installation): readonly Requirement[] {
  const programs = programsOf(app, app.spec.validate ?? [])
  const { activate } = serviceSettingsOf(app.spec) ?? {}
  if (activate === undefined) return programs
  const program = appProgram(app, activate.run[0] ?? '')
  const permission = permissionFor(activate)
  if (permission === null) return [...programs, program]
  return [...programs, { ...program, by: 'daemon' }, permission]
}

/** A service has a user of its own, and is meant to hold its port. */
function appliesToService({ kind }: Requirement): boolean {
  return kind !== 'access' && kind !== 'port' && kind !== 'low-port'
}

async function checkLink({ disk, home }: Site, release: string): Promise<Finding> {
  const view = await readDataView(disk, home.path)
  if (view?.release !== release) {
    const text = `${join(home.path, 'data')} does not lead to the installed release`
    const next = 'move anything else of that name away: the node restores the link'
    return finding('data', 'fail', text, next)
  }
  const { path, closedFolder } = view
  if (closedFolder === null) return finding('data', 'ok', `every user can read ${path}`)
  if (basename(closedFolder) === 'versions') {
    const remedy = `admit a reader with: setfacl -m u:USER:x ${shellQuote(closedFolder)}`
    return finding('data', 'ok', `${path} is closed to other users; ${remedy}`)
  }
  const text = `other users cannot read ${path}, because they may not enter ${closedFolder}`
  return finding(
    'data',
    'warn',
    text,
    `if they need it, run: chmod o+x ${shellQuote(closedFolder)}`
  )
}
