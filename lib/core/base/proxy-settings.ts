/** Reads the proxy variables of an environment, as curl does. */
import ipaddr from 'ipaddr.js'
import { OtaError } from './errors.ts'

export type Environment = Readonly<Record<string, string | undefined>>

/** The proxy for `url`, or null to connect directly. Throws `CONFIG_INVALID` for a bad setting. */
export function proxyFor(url: URL, env: Environment): URL | null {
  const name = url.protocol === 'https:' ? 'HTTPS_PROXY' : 'HTTP_PROXY'
  const setting = readProxyVariable(env, name)
  const exceptions = readProxyVariable(env, 'NO_PROXY')
    .toLowerCase()
    .split(/[\s,]+/)
  if (setting === '' || exceptions.some((entry) => matches(url, entry))) return null
  const address = setting.includes('://') ? setting : `http://${setting}`
  if (/^https?:/i.test(address) && URL.canParse(address)) return new URL(address)
  // The value is not shown, because it may contain a password.
  throw new OtaError('CONFIG_INVALID', `${name} must be an address such as http://HOST:PORT`)
}

/** The lower-case name takes precedence. */
export function readProxyVariable(env: Environment, name: string): string {
  return (env[name.toLowerCase()] || env[name] || '').trim()
}

function matches(url: URL, entry: string): boolean {
  if (entry === '*') return true
  const host = withoutBrackets(url.hostname)
  if (ipaddr.isValidCIDR(entry)) {
    if (!ipaddr.isValid(host)) return false
    const [address, range] = [ipaddr.parse(host), ipaddr.parseCIDR(entry)]
    return address.kind() === range[0].kind() && address.match(range)
  }
  const [, name = entry, port] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? []
  const urlPort = url.port || (url.protocol === 'https:' ? '443' : '80')
  if (port !== undefined && port !== urlPort) return false
  const domain = withoutBrackets(name).replace(/^\*?\./, '')
  return domain !== '' && (host === domain || host.endsWith(`.${domain}`))
}

export function withoutBrackets(host: string): string {
  return host.replace(/^\[(.*)\]$/, '$1')
}
