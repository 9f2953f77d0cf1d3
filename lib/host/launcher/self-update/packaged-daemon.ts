import { createHash } from 'node:crypto'
import { readdir, readFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'

const alphabet = 'ybndrfg8ejkmcpqxot1uwisza345h769'
const letters = 52

/**
 * A release-style name for the packaged daemon, hashed from its version and scripts. File times are
 * unreliable in packages and images. `script` is its `bin/ota-node.js`.
 */
export async function packagedName(script: string, version: string): Promise<string> {
  const folder = dirname(dirname(script))
  const sum = createHash('sha256').update(`${version}\n`)
  for (const name of await programsIn(folder)) {
    const bytes = await readFile(join(folder, name))
    sum.update(`${name} ${bytes.length}\n`).update(bytes)
  }
  return nameOf(sum.digest('hex'))
}

async function programsIn(folder: string): Promise<readonly string[]> {
  const found: string[] = []
  for (const part of ['bin', 'lib']) {
    const names = await readdir(join(folder, part), { recursive: true })
    found.push(...names.filter((name) => name.endsWith('.js')).map((name) => join(part, name)))
  }
  return found.toSorted((a, b) => (a < b ? -1 : 1))
}

/** Encodes 32 bytes in z-base-32, because the launcher does not load `trust`. */
function nameOf(hex: string): string {
  let rest = BigInt(`0x${hex}`) << 4n
  let name = ''
  for (let at = 0; at < letters; at++) {
    name = `${alphabet[Number(rest & 31n)] ?? ''}${name}`
    rest >>= 5n
  }
  return name
}
