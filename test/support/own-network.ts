/** Moves a test process into a network namespace with only loopback, and a mount namespace. */
import { spawnSync } from 'node:child_process'

const marker = 'UPSWELL_TEST_NAMESPACE'
/**
 * Each read of `/proc/net/tcp` scans the kernel's table of connections, which takes milliseconds on a
 * large machine. Since Linux 6.1, a namespace can give the namespaces that it creates a smaller one.
 */
const smallSocketTable = '{ echo 1024 >/proc/sys/net/ipv4/tcp_child_ehash_entries; } 2>/dev/null'

process.env['PATH'] = `${process.env['PATH']}:/usr/sbin:/sbin`

export const hasOwnNetwork = process.env[marker] !== undefined

/** Runs this program again in the namespaces. Returns its status. */
export function rerunInOwnNetwork(): number {
  const inside = ['sh', '-ec', 'ip link set lo up; exec "$@"', 'sh', ...process.argv]
  const outer = ['--net', 'sh', '-c', `${smallSocketTable}; exec "$@"`, 'sh']
  const env = { ...process.env, [marker]: '1' }
  return (
    spawnSync('unshare', [...outer, 'unshare', '--net', '--mount', ...inside], {
      env,
      stdio: 'inherit'
    }).status ?? 1
  )
}

/**
 * For the top of a test file. Returns false if its tests must be skipped, for lack of root or of
 * one of the programs. Otherwise it returns only in the namespaces.
 */
export function enterOwnNetwork(programs: readonly string[]): boolean {
  if (hasOwnNetwork) return true
  const check = 'for name; do command -v "$name" || exit; done'
  if (spawnSync('unshare', ['--net', 'sh', '-c', check, 'sh', ...programs]).status !== 0)
    return false
  return process.exit(rerunInOwnNetwork())
}
