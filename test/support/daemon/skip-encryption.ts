import sodium from 'sodium-native'
import { noop } from '../../../lib/core/base/noop.ts'

/** Encryption takes most of a `PeerFleet`'s time, and no result depends on it. Returns what undoes this. */
export function skipEncryption(): () => void {
  const skipped = {
    crypto_box_seal: (out: Uint8Array, message: Uint8Array): void => out.set(message),
    crypto_box_seal_open(out: Uint8Array, sealed: Uint8Array): boolean {
      out.set(sealed.subarray(0, out.length))
      return true
    },
    crypto_sign_ed25519_pk_to_curve25519: noop,
    crypto_sign_detached: noop
  }
  const real = Object.entries(sodium).filter(([name]) => name in skipped)
  Object.assign(sodium, skipped)
  return () => void Object.assign(sodium, Object.fromEntries(real))
}
