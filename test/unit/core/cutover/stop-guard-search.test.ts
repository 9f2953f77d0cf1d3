/**
 * Searches for a schedule of messages, partitions, crashes and clock errors in which the guard
 * stops too many members of a group, or in which the members never finish once the faults end.
 */
import test from 'brittle'
import {
  answerRequest,
  beginInquiry,
  nextRequest,
  withAnswer,
  withPurpose,
  type Inquiry
} from '../../../../lib/core/cutover/guard/inquiry.ts'
import type { AppState } from '../../../../lib/core/cutover/guard/app-state.ts'
import { decideStop, guardTimes } from '../../../../lib/core/cutover/guard/stop-guard.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'

interface Member {
  readonly key: string
  app: AppState
  inquiry: Inquiry | null
  /** Changes with each inquiry, as the nonces of its requests would. */
  session: number
  isDaemonUp: boolean
  isDone: boolean
  side: number
  clockMs: number
  /** The value of each member's clock when this member's app failed; null if it has not. */
  failedAt: readonly number[] | null
}

const product = { answerRequest, withPurpose, decideStop }
type Rules = typeof product

class Group {
  readonly members: Member[]
  readonly limit: number
  violation: string | null = null
  mostStopped = 0
  hasFaults = true
  readonly #random: SeededRandom
  readonly #rules: Rules
  readonly #isStrict: boolean
  readonly #slowness: number
  readonly #messages: { from: Member; to: Member; deliver: () => void }[] = []

  constructor(seed: number, rules: Rules, isStrict: boolean, share: number) {
    this.#random = new SeededRandom(seed)
    this.#rules = rules
    this.#isStrict = isStrict
    this.#slowness = 1 + this.#below(10)
    const size = 3 + this.#below(5)
    this.limit = isStrict ? 1 + this.#below(size - 2) : Math.max(1, Math.ceil(size / share) - 1)
    this.members = Array.from({ length: size }, (_, index) => ({
      key: `m${index}`,
      app: 'serving',
      inquiry: null,
      session: 0,
      isDaemonUp: true,
      isDone: false,
      side: 0,
      clockMs: this.#below(1e9),
      failedAt: null
    }))
  }

  step(): void {
    const member = this.members[this.#below(this.members.length)]!
    const draw = this.#random.next()
    if (draw < 0.8 && this.#messages.length > 0) this.#deliver()
    else if (draw < 0.88) this.#maybe(() => this.#tryToStop(member))
    else if (draw < 0.94) this.#maybe(() => this.#ask(member))
    else if (draw < 0.97) for (const one of this.members) one.clockMs += this.#below(200)
    else if (draw < 0.98) this.#recover(member)
    else if (this.hasFaults) this.#disturb(member)
  }

  endFaults(): void {
    this.hasFaults = false
    for (const member of this.members) Object.assign(member, { isDaemonUp: true, side: 0 })
  }

  /** Some groups act slowly, so that much happens between an answer and the stop that it permits. */
  #maybe(act: () => void): void {
    if (!this.hasFaults || this.#below(this.#slowness) === 0) act()
  }

  #below(limit: number): number {
    return Math.floor(this.#random.next() * limit)
  }

  /** Messages arrive in any order. While faults last, some arrive twice or never. */
  #deliver(): void {
    const [message] = this.#messages.splice(this.#below(this.#messages.length), 1)
    const { from, to, deliver } = message!
    if (this.hasFaults && this.#below(20) === 0) return
    if (this.hasFaults && this.#below(20) === 0) this.#messages.push(message!)
    if (to.isDaemonUp && to.side === from.side) deliver()
  }

  #ask(member: Member): void {
    if (!member.isDaemonUp || member.isDone || member.app === 'switching') return
    const first = this.#isStrict && this.#below(2) === 0 ? 'probe' : 'stop'
    const before = member.inquiry ?? beginInquiry(first, member.clockMs)
    const [inquiry, asked] = nextRequest(before, member.clockMs)
    const { purpose } = inquiry
    const { session } = member
    member.inquiry = inquiry
    for (const other of this.members.filter((one) => one !== member)) {
      const respond = () => {
        const responder = { ...other, isPreparing: false }
        const { state, ...after } = this.#rules.answerRequest(responder, { ...member, purpose })
        other.inquiry = after.inquiry
        const collect = () => {
          if (member.session !== session || member.inquiry === null) return
          member.inquiry = withAnswer(member.inquiry, other.key, { state, to: asked, members: [] })
        }
        this.#messages.push({ from: other, to: member, deliver: collect })
      }
      this.#messages.push({ from: member, to: other, deliver: respond })
    }
  }

  #tryToStop(member: Member): void {
    if (member.inquiry === null) return
    const others = this.members.filter((one) => one !== member)
    const isClear = (inquiry: Inquiry) =>
      this.#rules.decideStop({
        nowMs: member.clockMs,
        app: member.app,
        maxUnavailable: this.#isStrict ? this.limit : null,
        others: others.map(({ key }) => key),
        inquiry
      }) === null
    // After a clear probe the member's turn begins, and it asks to stop.
    if (!isClear(member.inquiry)) return
    member.inquiry = this.#rules.withPurpose(member.inquiry, 'stop')
    if (!isClear(member.inquiry)) return
    // No rule can know of a failure that follows a member's answer, until that answer expires.
    const own = this.members.indexOf(member)
    const isKnowable = ({ failedAt }: Member) =>
      failedAt === null || member.clockMs >= failedAt[own]! + guardTimes.answerMs
    const count = 1 + others.filter((one) => one.app !== 'serving' && isKnowable(one)).length
    if (member.app === 'serving') this.mostStopped = Math.max(this.mostStopped, count)
    if (member.app === 'serving' && count > this.limit)
      this.violation ??= `${count} of ${this.members.length} are unavailable, not ${this.limit}`
    Object.assign(member, { app: 'switching', isDone: true })
    this.#forget(member)
  }

  #recover(member: Member): void {
    if (member.app === 'serving' || (this.hasFaults && this.#below(3) > 0)) return
    Object.assign(member, {
      app: 'serving',
      failedAt: null,
      isDone: member.isDone && !this.hasFaults
    })
  }

  #disturb(member: Member): void {
    const kind = this.#below(6)
    if (kind === 0) member.side = this.#below(4) === 0 ? 1 : 0
    else if (kind === 1) member.clockMs += this.#below(20_000)
    else if (kind === 2) {
      member.isDaemonUp = this.#below(4) > 0
      this.#forget(member)
    } else if (kind === 3 && member.app === 'serving') {
      member.app = 'failing'
      member.failedAt = this.members.map(({ clockMs }) => clockMs)
    }
  }

  #forget(member: Member): void {
    member.inquiry = null
    member.session++
  }
}

function play(seed: number, rules = product, isStrict = true, share = 2): Group {
  const group = new Group(seed, rules, isStrict, share)
  // The default promises nothing about members that stay silent.
  if (!isStrict) group.endFaults()
  for (let i = 0; i < 3_000; i++) group.step()
  group.endFaults()
  const isOver = () => group.members.every(({ isDone }) => isDone)
  for (let i = 0; i < 300_000 && !isOver(); i++) group.step()
  if (!isOver()) group.violation ??= 'a member never got its turn'
  return group
}

const seeds = Array.from({ length: Number(process.env['TEST_HISTORIES'] ?? 60) }, (_, i) => i + 1)
const violations = (groups: readonly Group[]) =>
  groups.flatMap(({ violation }, i) => (violation === null ? [] : `seed ${seeds[i]}: ${violation}`))

test('no healthy member stops beyond maxUnavailable, and all finish after the last fault', (t) => {
  const groups = seeds.map((seed) => play(seed))
  t.alike(violations(groups), [])
  t.ok(
    groups.some(({ mostStopped }) => mostStopped >= 3),
    'a higher limit is used'
  )
})

test('by default, fewer than half of the members stop at once', (t) => {
  const groups = seeds.map((seed) => play(seed, product, false))
  t.alike(violations(groups), [])
  t.ok(groups.some(({ mostStopped }) => mostStopped >= 2))
})

test('among independent operators, fewer than a third stop at once', (t) => {
  const independent: Rules = {
    ...product,
    decideStop: (facts) => decideStop({ ...facts, isIndependent: true })
  }
  t.alike(violations(seeds.map((seed) => play(seed, independent, false, 3))), [])
  t.ok(violations(seeds.map((seed) => play(seed, product, false, 3))).length > 0)
})

const mutants: Record<string, Partial<Rules>> = {
  'answering does not cancel the own request': {
    answerRequest: (responder, request) => ({
      ...answerRequest(responder, request),
      inquiry: responder.inquiry
    })
  },
  'the answers to a probe permit a stop': {
    withPurpose: (inquiry, purpose) => ({ ...inquiry, purpose })
  },
  'answers never expire': {
    decideStop: ({ inquiry, ...facts }) => {
      const answers = [...inquiry.answers].map(
        ([key, answer]) => [key, { ...answer, to: { ...answer.to, atMs: facts.nowMs } }] as const
      )
      return decideStop({ ...facts, inquiry: { ...inquiry, answers: new Map(answers) } })
    }
  },
  'silent members are left out': {
    decideStop: (facts) => decideStop({ ...facts, others: [...facts.inquiry.answers.keys()] })
  }
}

for (const [name, mutant] of Object.entries(mutants)) {
  test(`the search finds a planted fault: ${name}`, (t) => {
    const rules = { ...product, ...mutant }
    t.ok(seeds.some((seed) => play(seed, rules).violation?.includes('unavailable')))
  })
}
