import { equal, type Bytes } from '../../base/bytes.ts'
import { toShortZ32, toZ32 } from '../../trust/z32.ts'
import type { DecideInput } from './input.ts'

const listedMax = 12

/** The first of some nodes by name and short id, and the number of all. */
export interface NamedNodes {
  readonly names: readonly string[]
  /** Their whole keys, in the same order. */
  readonly keys: readonly string[]
  readonly count: number
}

type Nodes = readonly { readonly key: Bytes }[]

/** Names alone need not be unique. */
export function namedNodes({ self, network }: DecideInput, nodes: Nodes): NamedNodes {
  const listed = nodes.slice(0, listedMax)
  const names = listed.map(({ key }) => {
    if (equal(key, self.nodeKey)) return 'this node'
    const name = network.nameOf?.(key)
    return name ? `${name} (${toShortZ32(key)})` : toShortZ32(key)
  })
  return { names, keys: listed.map(({ key }) => toZ32(key)), count: nodes.length }
}

export function listNodes({ names, count }: NamedNodes, max = listedMax): string {
  const listed = names.slice(0, max)
  return `${listed.join(', ')}${count > listed.length ? ` and ${count - listed.length} more` : ''}`
}
