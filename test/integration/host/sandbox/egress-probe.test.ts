/** Programs that attempt outbound connections must run only in an isolated namespace. */
import { spawnSync } from 'node:child_process'
import { copyFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import test from 'brittle'
import { findJail } from '../../../../lib/host/sandbox/jail/jail.ts'
import { isIsolated } from '../../../../lib/host/sandbox/egress/isolation.ts'
import { canMonitorEgress } from '../../../../lib/host/sandbox/egress/probe.ts'
import { skipTest } from '../../../support/skip.ts'

const probe = fileURLToPath(
  new URL('../../../../lib/host/sandbox/egress/probe-main.js', import.meta.url)
)

/** Runs a program in a new network namespace, so that nothing leaves even if a guard is broken. */
function inNamespace(setup: string, ...argv: string[]): { status: number | null; stderr: string } {
  const args = ['-rn', 'sh', '-c', `${setup} && exec "$@"`, 'sh', ...argv]
  return spawnSync('unshare', args, { encoding: 'utf8', timeout: 60_000 })
}

const devices = (...names: string[]): string =>
  ['Inter-| Receive', ' face |bytes', ...names.map((name) => `  ${name}: 0 0`)].join('\n')

test('a namespace is isolated only if it has no interface besides the built-in ones', (t) => {
  t.ok(isIsolated(devices('lo')))
  t.ok(isIsolated(devices('lo', 'tunl0', 'sit0')))
  t.absent(isIsolated(devices('lo', 'eth0')))
  t.absent(isIsolated(devices()))
})

test('the egress probe runs in its jail', async (t) => {
  const found = await findJail()
  if (found.tag === 'none') return skipTest(t, found.why)
  t.ok(await canMonitorEgress(found.jail, 'count'))
})

test('the egress probe refuses to run outside its jail', (t) => {
  if (inNamespace('true', 'true').status !== 0) return skipTest(t, 'needs network namespaces')
  const { status, stderr } = inNamespace('true', process.execPath, probe, 'count')
  t.is(status, 2)
  t.ok(stderr.includes('isolated network namespace'), stderr)
})

test('the phoning fixture refuses to run where there is a network interface', async (t) => {
  const setup = 'ip link add one type veth peer name two'
  if (inNamespace(setup, 'true').status !== 0) return skipTest(t, 'needs ip and veth devices')
  const script = `${await t.tmp()}/server.cjs`
  copyFileSync('fixtures/apps/phoning/server.js', script)
  const args = [script, '0', 'loopback']
  const { status, stderr } = inNamespace(setup, process.execPath, ...args)
  t.is(status, 2)
  t.ok(stderr.includes('isolated network namespace'), stderr)
})
