import { equal, type Bytes } from '../../base/bytes.ts'
import { toShortZ32 } from '../../trust/z32.ts'
import type { DecideInput } from './input.ts'

const listedMax = 12

/** Lists nodes by name and short id. Names alone need not be unique. */
export function nodeNames(
  { self, network }: DecideInput,
  nodes: readonly { readonly key: Bytes }[]
): string {
  const names = nodes.slice(0, listedMax).map(({ key }) => {
    if (equal(key, self.nodeKey)) return 'this node'
    const name = network.nameOf?.(key)
    return name ? `${name} (${toShortZ32(key)})` : toShortZ32(key)
  })
  const more = nodes.length - names.length
  return `${names.join(', ')}${more > 0 ? ` and ${more} more` : ''}`
}
