/** Gives a service the proxy of the shell that sets it up. */
import { isOtaError } from '../../../core/base/errors.ts'
import { noop } from '../../../core/base/noop.ts'
import {
  ignoredProxyNote,
  portOf,
  proxyFor,
  readProxyVariable,
  type Environment
} from '../../../core/base/proxy-settings.ts'
import { parseUrl } from '../../../core/base/url-login.ts'
import { isTcpAddress } from '../../../core/records/authority/invite-addresses.ts'

type Warn = (text: string) => void

/**
 * The settings for these peers and mirrors, since systemd passes on no variables. Empty unless an
 * address needs a proxy. Throws `CONFIG_INVALID` for a bad variable that a TCP peer needs.
 */
export function proxySettings(
  addresses: readonly string[],
  env: Environment,
  warn: Warn = noop
): { readonly proxy?: string; readonly noProxy?: string | undefined } {
  const routes = addresses.flatMap((address) => routeOf(address, env, warn) ?? [])
  const proxy = routes.find((route) => route.proxy !== null)?.proxy ?? null
  if (proxy === null) return {}
  const other = routes.find((route) => route.proxy !== null && route.proxy.href !== proxy.href)
  if (other !== undefined)
    warn(`a service has one proxy, so ${other.url.host} is also reached through ${proxy.host}`)
  // The saved proxy applies to every scheme, also to one for which the shell has none.
  const NO_PROXY = readProxyVariable(env, 'NO_PROXY')
  const direct = routes
    .filter(({ url, proxy: own }) => !own && proxyFor(url, { ALL_PROXY: proxy.href, NO_PROXY }))
    .map(({ url }) => `${url.hostname}:${portOf(url)}`)
  const noProxy = [NO_PROXY, ...new Set(direct)].filter((entry) => entry !== '').join(',')
  return { proxy: proxy.href, noProxy: noProxy || undefined }
}

/** Null for a UDP peer or a folder. */
function routeOf(
  address: string,
  env: Environment,
  warn: Warn
): { readonly url: URL; readonly proxy: URL | null } | null {
  const isPeer = isTcpAddress(address)
  const url = parseUrl(isPeer ? address.replace(/^tcp/, 'https') : address)
  if (url === null || !/^(?:tcp|https?):\/\//i.test(address)) return null
  const note = ignoredProxyNote(url, env)
  if (note !== '') warn(`${url.host} is reached directly${note}`)
  try {
    return { url, proxy: proxyFor(url, env) }
  } catch (error) {
    if (isPeer || !isOtaError(error)) throw error
    warn(`${error.message}, so it is not saved for the mirror ${url.host}`)
    return { url, proxy: null }
  }
}
