/** Reads the variables that name proxies and certificate authorities, as curl does. */
import ipaddr from 'ipaddr.js'
import { OtaError } from './errors.ts'
import { isLoopback } from './loopback.ts'
import { parseProxyUrl } from './url-login.ts'

export type Environment = Readonly<Record<string, string | undefined>>

/** The system's certificate store on Debian and its relatives, on RHEL, and on SUSE. */
export const systemAuthorityFiles: readonly string[] = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem'
]

/** The files of certificate authorities that are trusted in addition to the usual ones. */
export function authorityFiles(env: Environment): readonly string[] {
  const names = ['NODE_EXTRA_CA_CERTS', 'SSL_CERT_FILE', 'CURL_CA_BUNDLE']
  return names.flatMap((name) => env[name] || [])
}

/** The proxy for `url`, or null to connect directly. Throws `CONFIG_INVALID` for a bad setting. */
export function proxyFor(url: URL, env: Environment): URL | null {
  const { name, setting } = settingFor(url, env)
  if (setting === '') return null
  const proxy = parseHttpProxy(setting)
  // ALL_PROXY often names a SOCKS proxy for other programs, and must not stop this one.
  if (proxy === null && name === 'ALL_PROXY') return null
  // The value is not shown, because it may contain a password.
  if (proxy === null)
    throw new OtaError('CONFIG_INVALID', `${name} must be an address such as http://HOST:PORT`)
  // A proxy on another machine would reach its own loopback interface.
  return isLocal(url) && !isLocal(proxy) ? null : proxy
}

/** A clause for the message of a failed connection, if `ALL_PROXY` was ignored. Otherwise empty. */
export function ignoredProxyNote(url: URL, env: Environment): string {
  const { name, setting } = settingFor(url, env)
  const isIgnored = name === 'ALL_PROXY' && setting !== '' && parseHttpProxy(setting) === null
  return isIgnored ? '; ALL_PROXY is ignored, because it is not an HTTP proxy' : ''
}

/** The variable that names the proxy for this scheme. It takes precedence over `ALL_PROXY`. */
export function proxyVariable(url: URL): string {
  return url.protocol === 'https:' ? 'HTTPS_PROXY' : 'HTTP_PROXY'
}

/** The setting is empty if there is none, or if `NO_PROXY` names the host. */
function settingFor(url: URL, env: Environment): { name: string; setting: string } {
  const name = readProxyVariable(env, proxyVariable(url)) === '' ? 'ALL_PROXY' : proxyVariable(url)
  const exceptions = readProxyVariable(env, 'NO_PROXY')
    .toLowerCase()
    .split(/[\s,]+/)
  const isExcepted = exceptions.some((entry) => matches(url, entry))
  return { name, setting: isExcepted ? '' : readProxyVariable(env, name) }
}

function parseHttpProxy(setting: string): URL | null {
  const proxy = parseProxyUrl(setting)
  return proxy !== null && /^https?:$/.test(proxy.protocol) ? proxy : null
}

function isLocal({ hostname }: URL): boolean {
  return isLoopback(withoutBrackets(hostname))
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
  if (port !== undefined && Number(port) !== portOf(url)) return false
  const domain = withoutBrackets(name).replace(/^\*?\./, '')
  return domain !== '' && (host === domain || host.endsWith(`.${domain}`))
}

export function portOf({ port, protocol }: URL): number {
  return Number(port || (protocol === 'https:' ? 443 : 80))
}

export function withoutBrackets(host: string): string {
  return host.replace(/^\[(.*)\]$/, '$1')
}
