/** The keys behind the team: the trust that lists them, and what a single key can sign. */
import type { Bytes } from '../../../../lib/core/base/bytes.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { decodeBody } from '../../../../lib/core/records/authority/statement-body.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import type { EvidenceDraft } from '../../../../lib/core/records/evidence/types.ts'
import { evidenceId } from '../../../../lib/core/trust/ids.ts'
import { authorityDigest } from '../../../../lib/core/trust/queries/state-digest.ts'
import { signEvidence } from '../../../../lib/core/trust/sign.ts'
import { fromZ32 } from '../../../../lib/core/trust/z32.ts'
import * as build from '../../core/statements.ts'
import type { Published } from '../published.ts'
import type { World } from '../world.ts'

export const keys = { builders: [5, 6], beacon: 7, endorser: 8 } as const
const beaconEveryMs = 10 * MINUTE

export class Signers {
  roles = { ...build.testRoles }
  /** While false, the trust may list a beacon key that nobody runs. */
  isBeaconRunning = false
  readonly #world: World
  #seq = 0
  #brakes = 0

  constructor(world: World) {
    this.#world = world
  }

  async changeTrust(roles: Signers['roles'], { raisesEpoch = false } = {}): Promise<void> {
    const { team, network } = this.#world
    await team.openLaptop()
    this.roles = { ...this.roles, ...roles }
    const [version, epoch] = [team.trust.version + 1, team.trust.epoch + Number(raisesEpoch)]
    const { membership } = network.founded.trust
    const fields = { version, epoch, membership, issuedMs: network.nowMs, roles: this.roles }
    const statement = build.signTrust(network.founded.id, build.makeTrust(fields), [1, 2])
    await team.commit(team.laptop, statement)
    team.trust = { version, epoch, id: build.idOfStatement(statement) }
  }

  /** Adds the signatures of the current signers to the statements of these types. */
  async signAgain(tags: readonly ('release' | 'control' | 'era')[]): Promise<void> {
    const { team } = this.#world
    const isWanted = (statement: Statement): boolean =>
      tags.some((tag) => tag === decodeBody(statement).tag)
    for (const [index, statement] of team.statements.entries()) {
      if (!isWanted(statement)) continue
      const again = build.signed({ ...statement, entries: [] }, team.signers)
      team.statements[index] = again
      await team.laptop.process?.authority.intake(build.wire(again), 'test')
    }
  }

  /** Returns the record's id. */
  async signEvidence(
    key: number,
    release: Published | null,
    fields: Pick<EvidenceDraft, 'body'> & Partial<EvidenceDraft>
  ): Promise<Bytes> {
    const { team, network } = this.#world
    if (team.laptop.process === null) await team.openLaptop()
    const subject = release === null ? new Uint8Array(16) : fromZ32(release.name).slice(0, 16)
    const draft = { subject, stage: 0, interval: 0, seq: ++this.#seq, ttlS: 0, ...fields }
    const nowS = Math.floor(network.nowMs / SECOND)
    const evidence = signEvidence(network.founded.id, build.person(key), draft, nowS)
    const { answer, code } = team.laptop.process!.publish(evidence.wire)
    this.#world.log(`key ${key} signs ${fields.body.tag} ${release?.seq ?? ''}: ${code ?? answer}`)
    return evidenceId(evidence)
  }

  /** A key whose brake counts, or null once all have used theirs up. */
  nextBrakeKey(): number | null {
    return this.#brakes < 9 ? 1 + (this.#brakes++ % 3) : null
  }

  async attest(release: Published, key: number, treeDigest: Bytes): Promise<Bytes> {
    if (this.roles.build === undefined)
      await this.changeTrust({ build: { members: keys.builders, threshold: 0 } })
    const attest = { treeDigest, recipe: new Uint8Array(32), environment: new Uint8Array(32) }
    return await this.signEvidence(key, release, { body: { tag: 'attest', attest } })
  }

  /** Signs a beacon now and at intervals, until it is stopped. */
  async runBeacon(): Promise<void> {
    const { team, network } = this.#world
    if (!this.isBeaconRunning) return
    network.after(
      beaconEveryMs,
      () => void this.runBeacon().catch((error: unknown) => this.#world.onFatal(error))
    )
    const trustState = team.laptop.process?.authority.trustState
    if (trustState === undefined) return
    const { version: trustVersion, id: trustId } = team.trust
    const beacon = { trustVersion, trustId, digest: authorityDigest(trustState) }
    await this.signEvidence(keys.beacon, null, { ttlS: 86_400, body: { tag: 'beacon', beacon } })
  }

  /** Keeps every node that hears of it from the release. Returns how to end that. */
  block(release: Published, what: string): () => void {
    const { checker, network, team } = this.#world
    const fact = `${what} ${release.name} ${++this.#seq}`
    release.blocks.add(fact)
    checker.knowledge.learn(team.laptop, fact)
    return () => {
      release.blocks.delete(fact)
      this.endWait(release, network.nowMs)
    }
  }

  /** The rollout goes on from then, and may repeat a stage. */
  endWait(release: Published, atMs: number): void {
    release.withheldMs = Math.max(release.withheldMs, atMs + 2 * MINUTE)
    this.#world.checker.onResume()
  }
}
