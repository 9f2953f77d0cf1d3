import { existsSync, readFileSync } from 'node:fs'

/** The text of a container's name resolution files, by their name in `/etc`. */
export function networkFiles(hostname: string): Readonly<Record<string, string>> {
  const own = `127.0.0.1 localhost\n::1 localhost\n127.0.1.1 ${hostname}\n`
  return {
    'resolv.conf': readHostFile('/etc/resolv.conf'),
    hosts: `${readHostFile('/etc/hosts')}\n${own}`,
    hostname: `${hostname}\n`
  }
}

function readHostFile(path: string): string {
  return existsSync(path) ? readFileSync(path, 'utf8') : ''
}
