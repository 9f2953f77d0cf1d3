import sodium from 'sodium-native'

let isInstalled = false

/**
 * Derives each passphrase key only once in this process. The result is unchanged, so the key files
 * still open in other processes.
 */
export function cacheDerivedKeys(): void {
  if (isInstalled) return
  isInstalled = true
  const derive = sodium.crypto_pwhash_async.bind(sodium)
  const cache = new Map<string, Uint8Array>()
  sodium.crypto_pwhash_async = async (key, passphrase, salt, ...cost) => {
    const id = JSON.stringify([key.length, [...passphrase], [...salt], cost])
    const cached = cache.get(id)
    if (cached !== undefined) return key.set(cached)
    await derive(key, passphrase, salt, ...cost)
    // A copy, because the caller wipes the key.
    cache.set(id, Uint8Array.from(key))
  }
}
