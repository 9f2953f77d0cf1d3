import { join } from 'node:path'
import type { Environment } from '../../core/base/proxy-settings.ts'
import type { NodeConfig } from '../../host/config/schema.ts'

/** The certificates of private authorities, which `setup` copies into the home. */
export function authorityPath(home: string): string {
  return join(home, 'ca.pem')
}

/** The variables with which a node connects to TCP peers and mirrors. */
export function dialEnvironment(
  home: string,
  { proxy, noProxy }: Pick<NodeConfig['swarm'], 'proxy' | 'noProxy'>
): Environment {
  const proxies = proxy === null ? process.env : { HTTPS_PROXY: proxy, HTTP_PROXY: proxy }
  return {
    ...proxies,
    ...(proxy !== null && { NO_PROXY: noProxy ?? '' }),
    // The authorities that the process's own variables name are always trusted.
    NODE_EXTRA_CA_CERTS: authorityPath(home)
  }
}
