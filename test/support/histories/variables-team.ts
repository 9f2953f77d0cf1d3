/** CI, which releases and changes variables, and an owner who comes online only to manage keys. */
import { equal, fromText, toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { Statement } from '../../../lib/core/records/authority/statement.ts'
import { forcedChange, type VariableChange } from '../../../lib/core/records/authority/variables.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import { changeRef } from '../../../lib/core/trust/state/variable-changes.ts'
import { judgedChanges, listEarlier } from '../../../lib/core/variables/current.ts'
import { currentTrust, statementHead } from '../../../lib/publisher/drafts/control.ts'
import { keepChanges } from '../../../lib/publisher/drafts/kept-revocations.ts'
import { createDraft } from '../../../lib/publisher/drafts/request.ts'
import { changeProgress, hasChange } from '../../../lib/publisher/variables/change-result.ts'
import {
  draftConfirmation,
  draftConfirmations
} from '../../../lib/publisher/variables/draft-confirmation.ts'
import * as build from '../core/statements.ts'
import { founded, type Network } from './network.ts'
import { Publisher } from './publisher.ts'
import type { Server } from './server.ts'

/** Null removes a name. */
export type Edits = Readonly<Record<string, string | null>>

const ownerKeys = [1, 2]

export class VariablesTeam {
  readonly ci: Publisher
  readonly owner: Publisher
  readonly releases: Statement[] = []
  readonly #network: Network
  #ciKeys = ownerKeys
  #nextKey = 10

  constructor(network: Network) {
    this.#network = network
    this.ci = new Publisher(network, 'publisher')
    this.owner = new Publisher(network, 'publisher')
  }

  async found(): Promise<void> {
    await this.ci.boot()
    await this.owner.boot()
    await this.publish(founded.first, this.owner)
    await this.#signTrust(true)
    await this.#network.run(5 * SECOND)
    this.owner.kill()
  }

  async publish(statement: Statement, home = this.ci): Promise<Bytes> {
    await home.process!.authority.intake(build.wire(statement), 'test')
    return build.idOfStatement(statement)
  }

  /** The values stand unencrypted in `sealed`. The access histories test the encryption. */
  draft(values: Edits, home = this.ci, isForced = false): Statement {
    const changes = judgedChanges(this.#fleet(home), 'stable')
    const variables: VariableChange = {
      head: this.#head(home),
      channel: 'stable',
      seq: Math.max(0, ...changes.map(({ known }) => known.body.seq)) + 1,
      edits: Object.entries(values).map(([name, value]) => ({
        name,
        action: value === null ? 'unset' : 'set'
      })),
      earlier: listEarlier(changes),
      group: founded.id,
      channelKey: founded.id,
      sealed: fromText(JSON.stringify(Object.values(values).map((value) => value ?? ''))),
      ext: isForced ? [forcedChange] : []
    }
    return this.#sign(createDraft(founded.id, { tag: 'variables', variables }).statement, home)
  }

  /** As `env set --wait` does. Null stands for any other exit code than 0 and that of a refusal. */
  async wait(id: Bytes, online: () => readonly Server[]): Promise<'passed' | 'failed' | null> {
    const ask = async () =>
      await Promise.all(
        online()
          .filter(({ runs }) => runs !== null)
          .map(async (one) => ({ key: one.key!, name: one.name, report: await one.report() }))
      )
    let confirmed: { id: Bytes; verdict: 'passed' | 'failed' } | null = null
    for (let waitedMs = 0; waitedMs < 10 * MINUTE; waitedMs += 5 * SECOND) {
      await this.#network.run(5 * SECOND)
      const [fleet, servers] = [this.#fleet(this.ci), await ask()]
      const own = judgedChanges(fleet, 'stable').find(({ known }) => equal(known.id, id))!
      const { state } = changeProgress(id, own.verdict, fleet.trials.reports(own.known), servers)
      if (state === 'waiting' || state === 'reverting') continue
      if (state !== 'applied' && state !== 'failed') return null
      if (confirmed !== null) {
        if (servers.every((server) => hasChange(server, confirmed!.id))) return confirmed.verdict
        continue
      }
      const verdict = state === 'applied' ? 'passed' : 'failed'
      const draft = draftConfirmation(fleet, 'stable', new Map([[changeRef({ id }), verdict]]))
      confirmed = { id: await this.publish(this.#sign(draft.statement, this.ci)), verdict }
    }
    return null
  }

  async release(nodes: number) {
    const seq = this.releases.length + 1
    const artifact = build.makeArtifact(seq)
    const fields = { head: this.#head(this.ci), seq, policy: compilePlan('urgent', { nodes }) }
    const release = build.makeRelease(founded.id, { ...fields, artifacts: [artifact] })
    const statement = build.signRelease(founded.id, release, this.#ciKeys)
    this.releases.push(statement)
    for (const host of this.#network.hosts.filter(({ role }) => role !== 'server'))
      host.trees.add(toHex(artifact.tree.key))
    return { id: await this.publish(statement), seq, artifact }
  }

  async abort(): Promise<void> {
    const id = build.idOfStatement(this.releases.at(-1)!)
    const control = build.makeControl(founded.id, id, {
      head: this.#head(this.ci),
      action: 'abort'
    })
    await this.publish(build.signControl(founded.id, control, ownerKeys))
  }

  /** Opens the owner's laptop for one command, which syncs first unless it is given `--alone`. */
  async asOwner<T>(command: () => Promise<T>, { isAlone = false } = {}): Promise<T> {
    this.owner.side = Number(isAlone)
    await this.owner.boot()
    await this.#network.run(15 * SECOND)
    const result = await command()
    this.owner.side = 0
    this.#network.rewire()
    await this.#network.run(15 * SECOND)
    this.owner.kill()
    return result
  }

  /** The owner takes CI's keys out of the trust, and signs its releases again. */
  async removeCiKeys(givesNewKeys: boolean): Promise<void> {
    for (const release of this.releases)
      await this.publish(build.signed(release, ownerKeys), this.owner)
    await this.#signTrust(givesNewKeys)
  }

  /** As `revoke` does. */
  async revoke(servers: readonly Server[]): Promise<void> {
    const confirmations = draftConfirmations(this.#fleet(this.owner))
    const fields = { head: this.#head(this.owner), slots: servers.map(({ id }) => id) }
    const revoke = build.makeRevoke(founded.id, build.nodePair(1_000_001).key, fields)
    await this.publish(build.signRevoke(founded.id, revoke), this.owner)
    for (const { statement } of confirmations)
      await this.publish(this.#sign(statement, this.owner), this.owner)
  }

  async #signTrust(givesNewKeys: boolean): Promise<void> {
    const { trustState } = this.owner.process!.authority
    const added = givesNewKeys ? [this.#nextKey++, this.#nextKey++] : []
    const next = build.makeTrust({
      version: currentTrust(trustState).body.version + 1,
      roles: { release: { members: [1, 2, 3, ...added], threshold: 2 } }
    })
    const trust = build.signTrust(founded.id, keepChanges(trustState, next), [1, 2, 3, ...added])
    await this.publish(trust, this.owner)
    this.#ciKeys = givesNewKeys ? added : ownerKeys
  }

  #sign(statement: Statement, home: Publisher): Statement {
    return build.signed(statement, home === this.ci ? this.#ciKeys : ownerKeys)
  }

  #head({ process }: Publisher) {
    return statementHead(currentTrust(process!.authority.trustState), this.#network.nowMs)
  }

  #fleet({ process }: Publisher) {
    const { authority, pool } = process!
    return { trustState: authority.trustState, trials: pool.trials, nowMs: this.#network.nowMs }
  }
}
