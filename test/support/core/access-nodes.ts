/** Nodes of some version of Upswell that fetch a publisher's statements, as they would from a peer. */
import { Authority } from '../../../lib/core/authority/authority.ts'
import { offeredBytes, offeredIds } from '../../../lib/core/authority/statement-exchange.ts'
import { equal, type Bytes } from '../../../lib/core/base/bytes.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import type { Membership } from '../../../lib/core/records/authority/membership.ts'
import { checkMembershipTerms } from '../../../lib/core/trust/membership.ts'
import { openValues } from '../../../lib/core/trust/private/variable-values.ts'
import { authorityDigest } from '../../../lib/core/trust/queries/state-digest.ts'
import type { TrustState } from '../../../lib/core/trust/state/trust-state.ts'
import { MemoryDisk } from './memory-disk.ts'

/** What decides on membership, and reads variables, in one version. */
export interface NodeCode {
  readonly name: string
  readonly Authority: typeof Authority
  readonly authorityDigest: typeof authorityDigest
  readonly checkMembershipTerms: typeof checkMembershipTerms
  readonly openValues: typeof openValues
}

export const currentCode: NodeCode = {
  name: 'new',
  Authority,
  authorityDigest,
  checkMembershipTerms,
  openValues
}

export class AccessNode {
  readonly name: string
  readonly #code: NodeCode
  readonly #disk = new MemoryDisk()
  #authority: Authority | null = null

  constructor(code: NodeCode) {
    this.name = code.name
    this.#code = code
  }

  /** The next sync begins with what the node has stored. */
  restart(): void {
    this.#authority = null
  }

  /** Returns whether its digest then equals the publisher's. */
  async sync(source: TrustState): Promise<boolean> {
    const join = { network: source.network, checkpoint: null }
    const options = { folder: 'home', join, nowMs: Date.now }
    const authority = (this.#authority ??= await this.#open(options))
    for (;;) {
      const offered = offeredIds(source, authority.trustState.trust?.body.version ?? 0)
      const wanted = authority.wants(offered)
      if (wanted.length === 0) break
      await Promise.all(wanted.map((id) => this.receive(offeredBytes(source, id)!)))
    }
    return equal(this.#code.authorityDigest(authority.trustState), authorityDigest(source))
  }

  async receive(statement: Bytes): Promise<void> {
    await this.#authority!.intake(statement, 'peer')
  }

  accepts(membership: Membership): boolean {
    return this.#code.checkMembershipTerms(this.#authority!.trustState, membership) === null
  }

  async #open(options: Parameters<typeof Authority.open>[2]): Promise<Authority> {
    for (const name of ['trusted', 'pending']) await this.#disk.makeFolder(`home/${name}`, 0o700)
    return await this.#code.Authority.open(this.#disk, noop, options)
  }
}
