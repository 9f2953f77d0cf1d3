/**
 * The variables that tell an app and its commands each `listen` address on their node. `PORT` would
 * not do: without a proxy, an app may already read that name, or get it from its own configuration.
 */

const namePattern = 'OTA_(?:ADDRESS|HOST|PORT)_[A-Z0-9_]+'
const variableName = new RegExp(`^${namePattern}$`)

/** Matches a placeholder such as `${OTA_PORT_RPC}`, and captures the variable's name. */
export const listenPlaceholders = new RegExp(String.raw`\$\{(${namePattern})\}`, 'g')

export function isListenVariable(name: string): boolean {
  return variableName.test(name)
}

/** An entry's name as a part of a variable's name. */
export function variableSuffix(listen: string): string {
  return listen.toUpperCase().replaceAll(/[^A-Z0-9]/g, '_')
}

/** Each `address` is `HOST:PORT`. An IPv6 host has brackets only in `OTA_ADDRESS_NAME`. */
export function listenVariables(
  listen: readonly { readonly name: string; readonly address: string }[]
): Readonly<Record<string, string>> {
  const entries = listen.flatMap(({ name, address }) => {
    const colon = address.lastIndexOf(':')
    const host = address.slice(0, colon).replace(/^\[(.*)\]$/, '$1')
    const [port, suffix] = [address.slice(colon + 1), variableSuffix(name)]
    return [
      [`OTA_ADDRESS_${suffix}`, `${host.includes(':') ? `[${host}]` : host}:${port}`],
      [`OTA_HOST_${suffix}`, host],
      [`OTA_PORT_${suffix}`, port]
    ] as const
  })
  return Object.fromEntries(entries)
}

/** The variables that the texts name in placeholders. */
export function listenVariablesIn(texts: Iterable<string>): readonly string[] {
  return [...texts].flatMap((text) =>
    [...text.matchAll(listenPlaceholders)].map(([, name = '']) => name)
  )
}
