/**
 * Plays seeded histories of open requests over a network that loses, repeats and reorders messages.
 * The rules: a request is complete only if a quorum of the current trust has reviewed exactly its
 * bytes, no key signs two statements with one number, a confirmed signature outlasts a restart, and
 * nobody but a current signer gets a reply. `OTA_HISTORIES=1000` plays more.
 */
import test from 'brittle'
import { equal, toHex } from '../../lib/core/base/bytes.ts'
import { attempt, isOtaError } from '../../lib/core/base/errors.ts'
import { sleep } from '../../lib/core/base/sleep.ts'
import { MINUTE } from '../../lib/core/base/units.ts'
import type { SigningQuery, SigningReply } from '../../lib/core/records/frames/signing.ts'
import { emptyTrustState } from '../../lib/core/trust/state/derive-state.ts'
import {
  isPublished,
  progressOf,
  requestFor,
  requireOpen,
  withAnswers,
  type OpenRequest
} from '../../lib/publisher/cosigning/open-request.ts'
import type { RequestServer } from '../../lib/publisher/cosigning/request-server.ts'
import {
  findContinued,
  intentOf,
  storedOrNew,
  storeRequest
} from '../../lib/publisher/cosigning/stored-requests.ts'
import { currentTrust, statementHead } from '../../lib/publisher/drafts/control.ts'
import { createDraft, type Draft } from '../../lib/publisher/drafts/request.ts'
import { signDraft } from '../../lib/publisher/drafts/sign.ts'
import { highestSigned, signingSlots } from '../../lib/publisher/keys/signing-journal.ts'
import { DrivenClock } from '../support/clocks.ts'
import { admitAll } from '../support/core/role-evidence.ts'
import {
  entryOf,
  foundNetwork,
  keyOf,
  makeEra,
  makeTrust,
  signTrust,
  testNowMs
} from '../support/core/statements.ts'
import { clientOf, cosigner, serverOf, type Cosigner } from '../support/publisher/cosigners.ts'
import { FuzzRandom } from './fuzz/random.ts'

const threshold = 3
const founders = [1, 2, 3, 4, 5]
/** 6 only enrols, and 7 is a stranger. */
const everyone = [...founders, 6, 7]
const rolesOf = (members: readonly number[]) => ({
  release: { members, threshold },
  enrol: { members: [6] }
})
const network = foundNetwork({ roles: rolesOf(founders) })
const founded = admitAll(emptyTrustState(network.id), [network.first])

class DatedClock extends DrivenClock {
  override wallMs(): number {
    return testNowMs + super.wallMs() - 1_000_000
  }
}

class History {
  readonly violations: string[] = []
  readonly events = new Set<string>()
  trustState = founded
  readonly #random: FuzzRandom
  readonly #clock = new DatedClock()
  readonly #homes = new Map<number, Cosigner>()
  readonly #commands = new Map<number, { server: RequestServer; trustId: Uint8Array }>()
  /** By a statement's bytes: who has reviewed and signed them, and whose signature was confirmed. */
  readonly #reviewed = new Set<string>()
  readonly #confirmed = new Set<string>()
  readonly #numbers = new Map<string, string>()
  #signers = founders

  constructor(random: FuzzRandom) {
    this.#random = random
  }

  async play(): Promise<void> {
    const random = this.#random
    for (const n of everyone) this.#homes.set(n, await cosigner(n, this.#clock))
    const running: Promise<unknown>[] = []
    for (let step = 0; step < 30; step++) {
      const [choice, author] = [random.below(20), 1 + random.below(2)]
      if (choice < 4) await this.#ask(author, random.chance(1, 5) ? 2 : 3)
      else if (choice === 4) await this.#withdraw(author)
      else if (choice === 5) this.#removeSigner()
      else running.push(attempt(() => this.#cosign(random.pick(everyone))))
      await this.#clock.drive(random.below(2_000))
      for (const n of this.#commands.keys()) await this.#poll(n)
    }
    await this.#clock.drive(3 * MINUTE)
    await Promise.all(running)
  }

  /** Starts or restarts the command. Another `censuses` makes a competing draft. */
  async #ask(n: number, censuses: number): Promise<void> {
    await this.#withdraw(n)
    const [home, { trustState }] = [this.#homes.get(n)!, this]
    const trust = currentTrust(trustState)
    const name = `era-${[...trustState.held.values()].filter(({ parsed }) => parsed.tag === 'era').length}`
    const seq = 1 + ((await highestSigned(home, network.id, { tag: 'era', name })) ?? 0)
    const head = statementHead(trust, this.#clock.wallMs())
    const era = makeEra(network.id, { head, name, seq, censuses, bit: trustState.held.size })
    const fresh = createDraft(network.id, { tag: 'era', era })
    const intent = intentOf(trustState, fresh)
    const stored =
      (await findContinued(home, trustState, intent)) ?? (await storedOrNew(home, fresh, intent))
    const { draft } = stored.request
    const kept = progressOf(trustState, stored.request).count.quorums[0]!.signers
    if (kept.length > 1) this.events.add('continued')
    for (const other of this.#among(this.#confirmed, draft))
      this.#require(
        kept.some(({ key }) => equal(key, keyOf(other))),
        'a restart lost a signature'
      )
    const own = await attempt(() => this.#sign(n, draft), 'EQUIVOCATION')
    if (isOtaError(own)) return
    const save = (request: OpenRequest) => storeRequest(home, { ...stored, request })
    const request = withAnswers(trustState, stored.request, [own])
    await save(request)
    this.#commands.set(n, {
      server: serverOf(home, request, { authority: this, save }),
      trustId: trust.id
    })
  }

  async #withdraw(n: number): Promise<void> {
    await this.#commands.get(n)?.server.close()
    this.#commands.delete(n)
  }

  #removeSigner(): void {
    if (this.#signers.length < founders.length) return
    const removed = this.#random.pick(founders)
    this.#signers = founders.filter((n) => n !== removed)
    const trust = makeTrust({ version: 2, roles: rolesOf(this.#signers) })
    this.trustState = admitAll(this.trustState, [signTrust(network.id, trust, [1, 2])])
  }

  async #cosign(n: number): Promise<void> {
    const random = this.#random
    const client = clientOf(this.#homes.get(n)!, {
      authority: this,
      send: (query, receive) => this.#send(n, query, receive)
    })
    client.search()
    await sleep(this.#clock, 1_000)
    if (client.searchResults.length === 0) return
    const searchResult = random.pick(client.searchResults)
    const { draft } = await client.fetch(searchResult)
    await sleep(this.#clock, random.below(3_000))
    // A stranger's signature, and a signer's on other bytes, come first.
    const wrong = [entryOf(draft.statement, 7), entryOf(network.first, random.pick(founders))]
    const answer = await this.#sign(n, draft)
    const junk = wrong.map((entry) => ({ statement: draft.id, entry }))
    const stored = await client.submit(searchResult, [...junk, answer, answer])
    this.#require(equal(stored.draft.id, draft.id), 'another request was confirmed')
    if (stored.draft.statement.entries.some(({ bytes }) => equal(bytes, answer.entry.bytes)))
      this.#confirmed.add(markOf(n, draft))
  }

  async #sign(n: number, draft: Draft) {
    const home = this.#homes.get(n)!
    const entry = await signDraft(home, draft, { key: home.key, trust: null })
    const slot = `${n} ${signingSlots(network.id, draft.body)[0]!.slot}`
    const earlier = this.#numbers.get(slot) ?? toHex(draft.id)
    this.#require(earlier === toHex(draft.id), 'a key signed one number twice')
    this.#numbers.set(slot, earlier)
    this.#reviewed.add(markOf(n, draft))
    return { statement: draft.id, entry }
  }

  /** Every author gets every query, as from a relay that ignores the paths. */
  #send(n: number, query: SigningQuery, receive: (reply: SigningReply) => void): void {
    const deliver = async (author: number): Promise<void> => {
      const [maySee, command] = [this.#signers.includes(n), this.#commands.get(author)]
      if (command && !maySee) this.events.add(n > 5 ? 'outsider' : 'removed signer')
      const reply = await command?.server.answer(query)
      if (!reply) return
      this.#require(maySee, `key ${n} got a reply`)
      this.#unreliably(() => receive(reply))
    }
    for (const author of [1, 2]) this.#unreliably(() => void deliver(author))
  }

  #unreliably(deliver: () => void): void {
    const copies = this.#random.pick([0, 1, 1, 1, 1, 1, 1, 2])
    for (let copy = 0; copy < copies; copy++)
      this.#clock.after(this.#random.below(400 + copy * 5_000), deliver)
  }

  async #poll(n: number): Promise<void> {
    const { server, trustId } = this.#commands.get(n)!
    const { draft } = server.request
    const { isComplete } = progressOf(this.trustState, requestFor(draft))
    const reviewers = this.#among(this.#reviewed, draft)
    this.#require(!isComplete || reviewers.length >= threshold, 'complete without a quorum')
    const ending = attempt(() => requireOpen(this.trustState, draft, trustId))
    if (isOtaError(ending)) this.events.add(ending.code)
    else if (isComplete) {
      this.trustState = admitAll(this.trustState, [draft.statement])
      this.#require(isPublished(this.trustState, draft), 'nodes refuse a complete request')
      this.events.add('published')
    } else return
    await this.#withdraw(n)
  }

  #among(marks: ReadonlySet<string>, draft: Draft): readonly number[] {
    return this.#signers.filter((n) => marks.has(markOf(n, draft)))
  }

  #require(holds: boolean, violation: string): void {
    if (!holds) this.violations.push(violation)
  }
}

function markOf(n: number, { statement }: Draft): string {
  return `${n} ${toHex(statement.canonical)}`
}

test(
  'no history of open requests publishes what a quorum has not reviewed',
  { timeout: 30 * MINUTE },
  async (t) => {
    const seed = process.env['TEST_SEED'] ?? '1'
    const [events, violations] = [new Set<string>(), new Set<string>()]
    const expected = [
      'EQUIVOCATION',
      'OUTDATED_DRAFT',
      'continued',
      'outsider',
      'published',
      'removed signer'
    ]
    const runs = Number(process.env['OTA_HISTORIES'] ?? 15)
    for (let run = 0; run < runs || (events.size < expected.length && run < 200); run++) {
      const history = new History(new FuzzRandom(seed, run))
      await history.play()
      for (const event of history.events) events.add(event)
      for (const text of history.violations) violations.add(`seed ${seed}, run ${run}: ${text}`)
    }
    t.alike([...violations], [])
    t.alike([...events].toSorted(), expected, 'the histories reach every kind of event')
  }
)
