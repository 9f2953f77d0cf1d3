/** Runs `hooks.available` once for each new release, so that the operator can object in time. */
import { join } from 'node:path'
import { fromText, toText } from '../../core/base/bytes.ts'
import { orNull } from '../../core/base/errors.ts'
import { inBackground } from '../../core/base/resource.ts'
import { noop } from '../../core/base/noop.ts'
import type { Clock, Disk } from '../../core/base/ports.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import * as json from '../../core/records/json-format.ts'
import { refusals } from '../../core/trust/queries/release-permission.ts'
import { findStoredRelease } from '../../core/trust/state/derive-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { admittedReleases, compareOrder } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { fromZ32, toZ32 } from '../../core/trust/z32.ts'
import type { HookVerdict } from '../../host/deploy/state/hook-verdict.ts'
import { callHook } from '../../host/deploy/state/local-hook.ts'
import type { DaemonContext } from '../context/context.ts'

/** Statements arrive in any order, and a new server gets several releases at once. */
const gatherMs = SECOND
const retryMs = MINUTE
/** Far more releases than a node keeps. */
const rememberedMax = 1_024

const fileFormat = json.struct({ releases: json.array(json.string) }, { v: 1 })

export interface ReleaseNoticesDeps {
  readonly clock: Clock
  readonly disk: Pick<Disk, 'read' | 'writeDurable'>
  readonly home: string
  readonly channel: string
  readonly authority: {
    readonly trustState: TrustState
    onChange(listener: () => void): () => void
  }
  /** The installed release. */
  readonly runs: () => string | null
  readonly runHook: (env: Record<string, string>, signal: AbortSignal) => Promise<HookVerdict>
}

/** Starts the notices, if the hook is configured. */
export function noticeReleases(
  context: DaemonContext,
  runs: () => string | null
): Pick<ReleaseNotices, 'close'> {
  const { channel, hooks } = context.config
  const { available: argv, dialect, timeout: timeoutMs } = hooks
  if (argv === null) return { close: () => Promise.resolve() }
  const call = { when: 'available', argv, dialect, timeoutMs } as const
  // The daemon's own releases come from another network.
  const network = { OTA_NETWORK: toZ32(context.join.network) }
  return new ReleaseNotices({
    ...context,
    channel,
    runs,
    runHook: (env, signal) =>
      callHook({ ...call, env: { ...env, ...network }, signal }, context.log)
  })
}

/**
 * A release is recorded after its hook has ended, so a crash repeats a notice instead of losing it.
 * Nothing waits for the hook.
 */
export class ReleaseNotices {
  readonly #deps: ReleaseNoticesDeps
  readonly #closing = new AbortController()
  readonly #unsubscribe: () => void
  #told: readonly string[] | null = null
  #work: Promise<void> = Promise.resolve()
  #cancelGather: (() => void) | null = null
  readonly #retries = new Map<string, () => void>()

  constructor(deps: ReleaseNoticesDeps) {
    this.#deps = deps
    this.#unsubscribe = deps.authority.onChange(() => this.#schedule())
    this.#schedule()
  }

  async close(): Promise<void> {
    this.#closing.abort()
    this.#unsubscribe()
    for (const cancel of [this.#cancelGather ?? noop, ...this.#retries.values()]) cancel()
    await this.#work
  }

  #schedule(): void {
    this.#cancelGather ??= this.#deps.clock.after(gatherMs, () => {
      this.#cancelGather = null
      for (const known of this.#newReleases()) this.#enqueue(known)
    })
  }

  #enqueue(known: KnownRelease): void {
    this.#work = this.#work.then(async () => await this.#tell(known)).catch(inBackground)
  }

  /** Oldest first. To a node without an app, or from another channel, only the newest release is new. */
  #newReleases(): readonly KnownRelease[] {
    const { authority, channel, runs } = this.#deps
    const { trustState } = authority
    const releases = admittedReleases(trustState, channel).filter(
      ({ id }) => refusals(trustState, id).aborted.length === 0
    )
    const name = runs()
    if (name === null) return releases.slice(0, 1)
    const running = findStoredRelease(trustState, fromZ32(name))
    if (running !== null && running.body.channel !== channel) return releases.slice(0, 1)
    return releases
      .filter(({ body }) => running === null || compareOrder(body, running.body) > 0)
      .toReversed()
  }

  async #tell(known: KnownRelease): Promise<void> {
    const { clock, disk, runs, runHook } = this.#deps
    const { signal } = this.#closing
    const release = toZ32(known.id)
    const told = (this.#told ??= await this.#read())
    if (signal.aborted || told.includes(release) || this.#retries.has(release)) return
    const { label, notes, channel } = known.body
    const env = { OTA_RELEASE: release, OTA_FROM_RELEASE: runs() ?? '', OTA_CHANNEL: channel }
    const verdict = await runHook({ ...env, OTA_LABEL: label, OTA_NOTES: notes }, signal)
    if (signal.aborted && verdict.tag !== 'done') return
    if (verdict.tag === 'retry') {
      const retry = () => this.#retries.delete(release) && this.#enqueue(known)
      this.#retries.set(release, clock.after(retryMs, retry))
      return
    }
    const releases = (this.#told = [...told, release].slice(-rememberedMax))
    // With a full disk, the notice is repeated only after a restart.
    await orNull(() =>
      disk.writeDurable(this.#path, fromText(json.stringify(fileFormat, { releases })))
    )
  }

  async #read(): Promise<readonly string[]> {
    const bytes = await orNull(() => this.#deps.disk.read(this.#path))
    return (bytes && json.parseOr(fileFormat, toText(bytes), () => null))?.releases ?? []
  }

  get #path(): string {
    return join(this.#deps.home, 'daemon', 'announced.json')
  }
}
