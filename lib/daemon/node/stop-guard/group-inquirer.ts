/**
 * The messages with which the members (nodes) of a cluster, or group, agree who may stop its app. Sends this
 * node's signed requests, collects the answers in an inquiry, and answers the other members. Answers also
 * list the known members, so that none is overlooked.
 */
import { alloc, equal, fromHex, toHex, type Bytes } from '../../../core/base/bytes.ts'
import type { Clock } from '../../../core/base/ports.ts'
import {
  answerRequest,
  beginInquiry,
  nextRequest,
  withAnswer,
  withPurpose,
  type Asked,
  type Inquiry,
  type Responder
} from '../../../core/cutover/guard/inquiry.ts'
import {
  groupAnswerInput,
  groupRequestInput,
  withWorkState,
  workStateOf,
  type GroupAnswer,
  type GroupRequest,
  type RequestPurpose,
  type WorkState
} from '../../../core/records/frames/group.ts'
import { networkRules } from '../../../core/evidence/modes.ts'
import { hash } from '../../../core/trust/hash.ts'
import { sign } from '../../../core/trust/keys.ts'
import type { NodeDeps, NodeOptions } from '../dependencies.ts'
import type { GroupPort, StopLimit } from './group-port.ts'
import type { GroupName, Roster } from './roster.ts'

export type OwnState = Omit<Responder, 'key' | 'inquiry'>

interface GroupInquirerDeps {
  readonly clock: Clock
  readonly port: GroupPort
  readonly pool: NodeDeps['pool']
  readonly options: Pick<NodeOptions, 'network' | 'pair' | 'channel'>
  readonly roster: Roster
  readonly labels: () => Readonly<Record<string, string>>
  /** Null while no release is installed, since such a node is no member yet. */
  readonly own: () => OwnState | null
  readonly onAnswer: () => void
  readonly onRequest: (request: GroupRequest) => void
}

/** Whom an inquiry asks. Only a `strict` one exchanges lists of members. */
interface Scope extends GroupName {
  readonly isStrict: boolean
}

export class GroupInquirer {
  readonly #deps: GroupInquirerDeps
  readonly #key: string
  #current: { readonly scope: Scope; inquiry: Inquiry } | null = null

  constructor(deps: GroupInquirerDeps) {
    this.#deps = deps
    this.#key = toHex(deps.options.pair.key)
  }

  /** Begins to answer the other members. Only the inquirer that asks for stops may do that. */
  serve(): void {
    this.#deps.port.exchange.serve((request) => this.#answer(request))
  }

  get inquiry(): Inquiry | null {
    return this.#current?.inquiry ?? null
  }

  groupUnder(limit: StopLimit | null): GroupName {
    const { roster, options, labels } = this.#deps
    const groupBy = limit?.groupBy ?? null
    return { groupBy, group: roster.groupFor(options.pair.key, groupBy, labels()) }
  }

  /** Continues the inquiry, or begins one if there is none about the same group. */
  inquire(purpose: RequestPurpose, limit: StopLimit | null): Inquiry {
    const scope = { ...this.groupUnder(limit), isStrict: limit !== null }
    if (this.#current === null || JSON.stringify(this.#current.scope) !== JSON.stringify(scope))
      this.#current = { scope, inquiry: beginInquiry(purpose, this.#deps.clock.steadyMs()) }
    return (this.#current.inquiry = withPurpose(this.#current.inquiry, purpose))
  }

  end(): void {
    this.#current = null
  }

  /** The other members of the inquiry's group: those that this node knows, and any that answers name. */
  others(): readonly string[] {
    const { roster, port, pool } = this.#deps
    if (this.#current === null) return []
    const { scope, inquiry } = this.#current
    const known = scope.isStrict
      ? roster.mayBeIn(scope)
      : roster.present().filter((key) => !port.isOutdated(fromHex(key)))
    const answers = [...inquiry.answers].filter(([key]) => pool.memberOf(fromHex(key)) !== null)
    const all = new Set([...known, ...answers.flatMap(([key, { members }]) => [key, ...members])])
    return [...all].filter(
      (key) => key !== this.#key && inquiry.answers.get(key)?.state !== 'elsewhere'
    )
  }

  /** Sends the inquiry's next request. */
  ask({ isBlocked }: { readonly isBlocked: boolean }): void {
    const current = this.#current
    if (current === null) return
    const [inquiry, to] = nextRequest(current.inquiry, this.#deps.clock.steadyMs())
    current.inquiry = inquiry
    this.#send(current.scope, { purpose: inquiry.purpose, isBlocked }, (answer) => {
      if (this.#current === current) this.#collect(current, answer, to)
    })
  }

  /**
   * Sends one request outside any inquiry. It makes this node and its group known, and stores the groups of
   * the others. `receive` gets the answers from this node's group.
   */
  survey(limit: StopLimit, receive?: (key: string, work: WorkState | null) => void): void {
    const scope = { ...this.groupUnder(limit), isStrict: true }
    this.#send(scope, { purpose: 'probe', isBlocked: false }, (answer) => {
      if (answer.state !== 'elsewhere') receive?.(toHex(answer.node), workStateOf(answer))
    })
  }

  #collect(current: { inquiry: Inquiry }, answer: GroupAnswer, to: Asked): void {
    const members = answer.members.map((key) => toHex(key))
    const collected = { state: answer.state, work: workStateOf(answer), to, members }
    current.inquiry = withAnswer(current.inquiry, toHex(answer.node), collected)
    this.#deps.onAnswer()
  }

  #send(
    scope: Scope,
    fields: Pick<GroupRequest, 'purpose' | 'isBlocked'>,
    receive: (answer: GroupAnswer) => void
  ): void {
    const { port, pool, roster, options } = this.#deps
    const { network, pair, channel } = options
    const { groupBy, isStrict } = scope
    const request = {
      ...fields,
      id: port.random.fill(alloc(16)),
      node: pair.key,
      channel,
      groupBy,
      group: scope.group === null ? null : fromHex(scope.group),
      roster: isStrict ? digestOf(this.#listed(scope)) : null
    }
    const signature = sign(groupRequestInput(network, request), pair)
    port.exchange.request({ ...request, signature }, (answer) => {
      if (!networkRules(pool).knowsMembers || pool.memberOf(answer.node) === null) return
      if (isStrict) roster.add(toHex(answer.node), nameIn({ groupBy, group: answer.group }))
      receive(answer)
    })
  }

  #answer(request: GroupRequest): void {
    const { port, pool, roster, options, labels, onRequest } = this.#deps
    const { network, pair, channel } = options
    const own = this.#deps.own()
    if (own === null || !networkRules(pool).knowsMembers || request.channel !== channel) return
    if (equal(request.node, pair.key)) return
    const asked = nameIn(request)
    const group = roster.groupFor(pair.key, asked.groupBy, labels())
    const isElsewhere = group !== null && asked.group !== null && group !== asked.group
    const listed = isElsewhere || request.roster === null ? [] : this.#listed(asked)
    const isSame = request.roster !== null && equal(request.roster, digestOf(listed))
    const answer = {
      id: request.id,
      node: pair.key,
      state: isElsewhere ? ('elsewhere' as const) : this.#stateFor(request, own),
      group: group === null ? null : fromHex(group),
      members: withWorkState({ node: pair.key, members: isSame ? [] : listed }, own.work ?? null)
    }
    port.exchange.answer({ ...answer, signature: sign(groupAnswerInput(network, answer), pair) })
    onRequest(request)
  }

  #stateFor({ node, purpose }: GroupRequest, own: OwnState): GroupAnswer['state'] {
    const responder = { ...own, key: this.#key, inquiry: this.inquiry }
    const { state, inquiry } = answerRequest(responder, { key: toHex(node), purpose })
    if (this.#current !== null && inquiry !== null) this.#current.inquiry = inquiry
    return state
  }

  /** This node and the members that are known to belong to the group, sorted. */
  #listed(name: GroupName): readonly Bytes[] {
    const { roster } = this.#deps
    const keys = roster
      .mayBeIn(name)
      .filter((key) => name.group === null || roster.groupOf(key, name.groupBy) !== undefined)
    return [this.#key, ...keys].toSorted().map((key) => fromHex(key))
  }
}

export function nameIn({ groupBy, group }: Pick<GroupRequest, 'groupBy' | 'group'>): GroupName {
  return { groupBy, group: group && toHex(group) }
}

function digestOf(members: readonly Bytes[]): Bytes {
  return hash(members).subarray(0, 8)
}
