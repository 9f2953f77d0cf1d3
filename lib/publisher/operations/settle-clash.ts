/** Watches a published release for others with its number, and publishes it again if it must. */
import type { Authority } from '../../core/authority/authority.ts'
import { equal, type Bytes } from '../../core/base/bytes.ts'
import { attempt, isOtaError, OtaError } from '../../core/base/errors.ts'
import { sleep } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import { decodeEntry } from '../../core/records/authority/signature-entries.ts'
import type { Entry } from '../../core/records/authority/statement.ts'
import type { FleetKnowledge } from '../../core/rollout/outcome/outcome.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import type { PublisherContext, Operation } from '../context.ts'
import { requireRelease } from '../drafts/release.ts'
import { createDraft, type Draft } from '../drafts/request.ts'
import { NodePoller } from '../fleet/node-poller.ts'
import type { KeyInfo } from '../keys/key-codec.ts'
import { listKeys, type SigningKey } from '../keys/key-store.ts'
import { signedNumbers } from '../keys/signing-journal.ts'
import type { PublisherPeer } from '../network/publisher-peer.ts'
import type { RolloutObserver } from '../fleet/rollout-observer.ts'
import { blockedRollouts, clashStep, findClash, renumber, type Clash } from '../release/clash.ts'
import { blockedVerdict, describeClash, replacedVerdict } from '../release/clash-result.ts'
import type { RolloutVerdict } from '../release/rollout-result.ts'
import { releaseName } from '../release/select.ts'
import { neededSigners, tally } from '../drafts/tally.ts'
import { commitWithPeer, verifySigned } from './commit.ts'
import { loadTrusts, signWithKey } from './sign.ts'

/** Publishers that hear each other late could otherwise outbid each other without end. */
const attemptsMax = 5
/** Time for peers to confirm that they hold the release, and no other with its number. */
const confirmMs = 5 * SECOND

export interface ClashHome {
  readonly publisher: PublisherContext
  readonly authority: Authority
  readonly peer: PublisherPeer
  /** Absent if the store is open throughout. */
  withStore?<T>(mode: 'offline', work: () => Promise<T>): Promise<T>
}

/** Opens a local key that has signed the release. The caller wipes it. */
export type KeyOpener = (info: KeyInfo, draws: boolean) => Promise<SigningKey>

export interface ClashOptions {
  readonly release: KnownRelease
  readonly observer: RolloutObserver
  /** Null if this command signs nothing. */
  readonly openKey: KeyOpener | null
}

export class ClashWatcher {
  readonly #operation: Operation
  readonly #home: ClashHome
  readonly #options: ClashOptions
  /** The last release that this publisher has published. */
  #own: KnownRelease
  #release: KnownRelease
  #heardMs: number | null = null
  #isAnnounced = false
  #attempts = 0

  constructor(operation: Operation, home: ClashHome, options: ClashOptions) {
    this.#operation = operation
    this.#home = home
    this.#options = options
    this.#own = this.#release = options.release
  }

  /** The release that now carries this publisher's files. */
  get release(): KnownRelease {
    return this.#release
  }

  /** Whether it has published the files again. */
  get hasPublished(): boolean {
    return this.#own !== this.#options.release
  }

  /** The verdict of a command that has no time left to settle the clash; null if it is over. */
  giveUp(): RolloutVerdict | null {
    const clash = this.find()
    return clash && blockedVerdict(this.#release, clash, null)
  }

  find(): Clash | null {
    const { observer } = this.#options
    const release = this.#release
    const input = { ...knowledgeOf(this.#home), release, outcome: observer.outcomeOf(release) }
    return findClash({ ...input, nodeRows: observer.nodes.read().nodes })
  }

  /**
   * Takes the next step. Returns null without a clash, `pending` while one is being settled, and a
   * verdict if this publisher's files will not be installed.
   */
  async update(): Promise<RolloutVerdict | 'pending' | null> {
    const clash = this.find()
    if (clash === null) {
      this.#follow(this.#release)
      return null
    }
    const release = this.#release
    const nowMs = this.#home.publisher.clock.steadyMs()
    const keys = await this.#signingKeys()
    const step = clashStep(clash, {
      release,
      knownForMs: nowMs - (this.#heardMs ??= nowMs),
      canSign: keys !== null,
      isAdopted: release !== this.#own
    })
    if (step.tag === 'replaced') return replacedVerdict(release, clash, step.by)
    if (step.tag === 'report') return blockedVerdict(release, clash, null)
    const { out } = this.#operation
    // Nodes usually leave a blocked rollout within the wait.
    if (!this.#isAnnounced && (clash.kind !== 'queue' || step.tag !== 'wait')) {
      this.#isAnnounced = true
      out.warn(`${describeClash(release, clash)}; one job now publishes again`)
    }
    if (step.tag === 'follow') {
      out.note(`another job has published the same files as ${releaseName(step.release)}`)
      this.#follow(step.release)
    } else if (step.tag === 'republish') {
      // An error such as a taken number would claim that nothing is published.
      const error = await attempt(() => this.#republish(clash, keys ?? []))
      this.#operation.signal.throwIfAborted()
      if (isOtaError(error) && error.code !== 'EQUIVOCATION')
        return blockedVerdict(release, clash, error.message)
    }
    return 'pending'
  }

  /** Waits briefly until every peer has the same releases as this home, or there is a clash. */
  async confirm(): Promise<void> {
    const { publisher, peer } = this.#home
    const { signal } = this.#operation
    const endMs = publisher.clock.steadyMs() + confirmMs
    const isConfirmed = (): boolean =>
      peer.countSyncedPeers() >= (peer.gossip?.peers().filter(({ ready }) => ready).length ?? 0)
    while (!isConfirmed() && this.find() === null && publisher.clock.steadyMs() < endMs) {
      await sleep(publisher.clock, SECOND / 10, signal)
      signal.throwIfAborted()
    }
  }

  #follow(release: KnownRelease): void {
    this.#release = release
    this.#heardMs = null
    this.#isAnnounced = false
  }

  /** The local keys that have signed these files and this plan, or null if they are too few. */
  async #signingKeys(): Promise<readonly KeyInfo[] | null> {
    if (this.#options.openKey === null || this.#attempts >= attemptsMax) return null
    const { publisher, authority } = this.#home
    const { statement, body } = this.#own
    const local = await listKeys(publisher)
    const keyOf = (entry: Entry): KeyInfo | undefined =>
      local.find(({ key }) => equal(key, decodeEntry(entry)?.key ?? new Uint8Array()))
    const entries = statement.entries.filter((entry) => keyOf(entry) !== undefined)
    const draft = createDraft(authority.trustState.network, { tag: 'release', release: body })
    const count = tally(draft, entries, await loadTrusts(publisher, draft, authority.trustState))
    if (neededSigners(count).length > 0) return null
    return count.entries
      .flatMap((entry) => keyOf(entry) ?? [])
      .toSorted((a, b) => (a.label < b.label ? -1 : 1))
  }

  async #republish(clash: Clash, keys: readonly KeyInfo[]): Promise<void> {
    const home = this.#home
    const { publisher, authority } = home
    const { openKey } = this.#options
    if (openKey === null) throw new OtaError('NO_KEY', 'no key is open')
    this.#attempts += 1
    const draft = await draftAgain(home, this.#own, clash)
    const loaded = await loadTrusts(publisher, draft, authority.trustState)
    const entries: Entry[] = []
    for (const info of keys)
      entries.push(await signWithKey(loaded, info, (draws) => openKey(info, draws)))
    // Signing can take long, and another job may have settled the clash meanwhile.
    if (this.find()?.successor !== null) return
    const commit = await verifySigned(this.#operation, publisher, draft, entries)
    const publish = () =>
      commitWithPeer(this.#operation, publisher, home, { ...commit, isSynced: true })
    await (home.withStore === undefined ? publish() : home.withStore('offline', publish))
    this.#own = requireRelease(authority.trustState, draft.id)
    this.#follow(this.#own)
    this.#operation.out.note(`published the same files again as ${releaseName(this.#own)}`)
  }
}

/** Drafts a blocked release under the next number. */
export async function draftAgain(
  home: ClashHome,
  release: KnownRelease,
  clash: Clash
): Promise<Draft> {
  const { network } = home.authority.trustState
  const signed = await signedNumbers(home.publisher, network, release.body)
  const body = renumber(knowledgeOf(home), release, clash, signed)
  return createDraft(network, { tag: 'release', release: body })
}

/** The blocked rollout that a new release of the channel has to end, or null. */
export function findBlockedRollout(home: ClashHome, channel: string): Bytes | null {
  const { nodes } = new NodePoller(home.publisher.clock, home.authority, home.peer).read()
  return blockedRollouts(knowledgeOf(home), channel, nodes)[0]?.id ?? null
}

export function knowledgeOf({ publisher, authority, peer }: ClashHome): FleetKnowledge {
  return { trustState: authority.trustState, pool: peer.pool, nowMs: publisher.clock.wallMs() }
}
