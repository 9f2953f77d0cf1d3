/**
 * Adds the name to each short key in a text that lacks one. What a node of a private network
 * publishes must not contain names, so its reader adds them. `names` is by short key.
 */
export function nameNodes(text: string, names: ReadonlyMap<string, string>): string {
  // oxlint-disable-next-line messages/no-matching -- It adds names to keys, whatever the words are.
  return text.replaceAll(/(?<= )[a-z\d]{8}(?=[ ,;:]|$)/g, (key) => {
    const name = names.get(key)
    return name && name !== key ? `${name} (${key})` : key
  })
}

type Named = { readonly key: string; readonly name: string; readonly channel?: string | null }

/** The node's name, with its short key if another node of its channel has the same name. */
export function shownName({ key, name }: Named, nodes: readonly Named[]): string {
  const { channel } = nodes.find((one) => one.key === key) ?? {}
  const isShared = nodes.some(
    (one) => one.name === name && one.key !== key && one.channel === (channel ?? one.channel)
  )
  return isShared ? `${name} (${key.slice(0, 8)})` : name
}

/** Whether a channel is not the default one, and so says which app is meant. */
export function isOtherChannel(channel: string | null): boolean {
  return channel !== null && channel !== 'stable'
}

/** A server can run one service for each channel, and all of them have its name. */
export function serviceName(name: string, channel: string | null, hasChannels: boolean): string {
  return channel !== null && (hasChannels || isOtherChannel(channel))
    ? `${name} (${channel})`
    : name
}

/** Nodes of one name on different channels are the services of one server. */
export function countServers(
  nodes: readonly { readonly name: string; readonly channel: string | null }[]
): number {
  const services = new Map<string, number>()
  const servers = new Map<string, number>()
  for (const { name, channel } of nodes) {
    const count = (services.get(`${channel} ${name}`) ?? 0) + 1
    services.set(`${channel} ${name}`, count)
    servers.set(name, Math.max(count, servers.get(name) ?? 0))
  }
  return [...servers.values()].reduce((sum, count) => sum + count, 0)
}
