import type { Dice } from '../base/ports.ts'

/** `count` different entries drawn without order, all of them if there are not more. */
export function pick<T>(dice: Dice, from: readonly T[], count: number): T[] {
  const left = [...from]
  const picked: T[] = []
  while (picked.length < count && left.length > 0) {
    const [one] = left.splice(Math.floor(dice.next() * left.length), 1)
    if (one !== undefined) picked.push(one)
  }
  return picked
}

/**
 * `count` peers, half of them among those that proved a slot, as far as there are such: strangers
 * cost nothing, and four for each member would else swallow most of what is said (S37).
 */
export function pickPeers<P extends { readonly member: unknown }>(
  dice: Dice,
  peers: readonly P[],
  count: number
): P[] {
  const members = peers.filter(({ member }) => member !== null)
  const first = pick(dice, members, Math.ceil(count / 2))
  const others = peers.filter((peer) => !first.includes(peer))
  return [...first, ...pick(dice, others, count - first.length)]
}

/** The first key of a map goes when there are more than `max`: foreign data has its bounds. */
export function shed<K>(map: Map<K, unknown> | Set<K>, max: number): void {
  const [oldest] = map.keys()
  if (map.size > max && oldest !== undefined) map.delete(oldest)
}
