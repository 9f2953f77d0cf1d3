/** Moves a test process into a network namespace with only loopback, and a mount namespace. */
import { spawnSync } from 'node:child_process'

const marker = 'UPSWELL_TEST_NAMESPACE'

process.env['PATH'] = `${process.env['PATH']}:/usr/sbin:/sbin`

export const hasOwnNetwork = process.env[marker] !== undefined

/** Runs this program again in the namespaces. Returns its status. */
export function rerunInOwnNetwork(): number {
  const inside = ['sh', '-ec', 'ip link set lo up; exec "$@"', 'sh', ...process.argv]
  const env = { ...process.env, [marker]: '1' }
  return (
    spawnSync('unshare', ['--net', '--mount', ...inside], { env, stdio: 'inherit' }).status ?? 1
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
