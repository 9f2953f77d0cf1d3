/**
 * Decrypts private releases and variables on a node, and caches the results for releases. It uses the node's
 * slot keys, which the node derived from its invite when it joined. A core is a hypercore with a release's
 * files.
 */

import { toHex } from '../../base/bytes.ts'
import { isOtaError, OtaError, attempt } from '../../base/errors.ts'
import { isPrivate } from '../../records/authority/privacy.ts'
import type { CoreRef, Release } from '../../records/authority/release.ts'
import type { TrustState } from '../state/trust-state.ts'
import type { CoreCipher } from './core-cipher.ts'
import type { SlotKeys } from './key-tree.ts'
import { openRelease, privateReleaseOf, type ReleaseCiphers } from './release-keys.ts'
import type { VariableChange } from '../../records/authority/variables.ts'
import { openValues } from './variable-values.ts'

const noSlotKeys = 'the release is private and this node has no key: start it with its invite file'
const notListed =
  'the release is private and no key record includes this node: it is revoked, or the signers must run "ota-publish rekey INVITE"'

export class Keyring {
  /** Replaced only by keys that open the same releases. */
  slotKeys: SlotKeys | null
  readonly #opened = new WeakMap<TrustState, Map<Release, ReleaseCiphers | string>>()

  constructor(slotKeys: SlotKeys | null) {
    this.slotKeys = slotKeys
  }

  /** Why this node cannot read a release, or null if it can. */
  problemWith(trustState: TrustState, release: Release): string | null {
    const opened = isPrivate(release) ? this.#open(trustState, release) : null
    return typeof opened === 'string' ? opened : null
  }

  /** Null for a public core. Throws `NO_KEY` if it cannot be read. */
  cipherOf(trustState: TrustState, core: CoreRef): CoreCipher | null {
    const release = privateReleaseOf(trustState, core)
    if (release === null) return null
    const opened = this.#open(trustState, release)
    if (typeof opened === 'string') throw new OtaError('NO_KEY', opened)
    return opened.get(toHex(core.key)) ?? null
  }

  /** Null if this node cannot read them. */
  valuesOf(trustState: TrustState, change: VariableChange): readonly string[] | null {
    return this.slotKeys && openValues(trustState, change, this.slotKeys)
  }

  #open(trustState: TrustState, release: Release): ReleaseCiphers | string {
    const results = this.#opened.get(trustState) ?? new Map<Release, ReleaseCiphers | string>()
    const result = results.get(release) ?? this.#decrypt(trustState, release)
    this.#opened.set(trustState, results.set(release, result))
    return result
  }

  #decrypt(trustState: TrustState, release: Release): ReleaseCiphers | string {
    if (this.slotKeys === null) return noSlotKeys
    const keys = this.slotKeys
    const opened = attempt(() => openRelease(trustState, release, keys))
    return isOtaError(opened) ? opened.message : (opened ?? notListed)
  }
}
