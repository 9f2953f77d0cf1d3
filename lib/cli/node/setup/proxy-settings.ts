import { proxyFor, readProxyVariable, type Environment } from '../../../core/base/proxy-settings.ts'
import { isTcpAddress } from '../../../core/records/authority/invite-addresses.ts'

/**
 * The settings that give a service the proxy of the shell that sets it up, since systemd passes on
 * no variables. Empty unless a TCP peer needs them. Throws `CONFIG_INVALID` for a bad variable.
 */
export function proxySettings(
  peers: readonly string[],
  env: Environment
): { readonly proxy?: string; readonly noProxy?: string | undefined } {
  const urls = peers.filter(isTcpAddress).map((peer) => peer.replace(/^tcp/, 'https'))
  const proxies = urls.map((url) => (URL.canParse(url) ? proxyFor(new URL(url), env) : null))
  const proxy = proxies.find((found) => found !== null)
  if (proxy === undefined) return {}
  return { proxy: proxy.href, noProxy: readProxyVariable(env, 'NO_PROXY') || undefined }
}
