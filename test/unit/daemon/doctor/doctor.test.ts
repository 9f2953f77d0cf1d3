// Tests the ok, warn and fail states of each `ota-node doctor` check.
import { chmod, mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'brittle'
import { DAY, HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import {
  checkDht,
  diagnoseNetwork,
  type NetworkFacts
} from '../../../../lib/daemon/doctor/network-checks.ts'
import { readConfig } from '../../../../lib/host/config/read-config.ts'
import type { NodeStatus } from '../../../../lib/daemon/status/node-status.ts'
import { VERSION } from '../../../../lib/core/base/package-version.ts'
import type { MachineFacts } from '../../../../lib/daemon/doctor/inspect-machine.ts'
import { diagnoseMachine, type DoctorPolicy } from '../../../../lib/daemon/doctor/machine-checks.ts'
import type { Capabilities, CapabilityName } from '../../../../lib/host/deploy/host-capabilities.ts'
import { emptyTrustState } from '../../../../lib/core/trust/state/derive-state.ts'
import { admit } from '../../../../lib/core/trust/intake/admit.ts'
import { foundNetwork, testNowMs } from '../../../support/core/statements.ts'
import { runNodeCli } from '../../../support/cli/node-cli.ts'
import type { Finding } from '../../../../lib/host/deploy/diagnostics/finding.ts'

const names: readonly CapabilityName[] = [
  'reflink',
  'overlay-userns',
  'netwatch-full',
  'netwatch-count'
]

function withCapabilities(...has: readonly CapabilityName[]): Capabilities {
  const all = Object.fromEntries(names.map((name) => [name, has.includes(name)]))
  const jail = { kind: 'unshare', path: '', system: { readOnly: [], links: [] } } as const
  return { bits: 0, has: all as Capabilities['has'], jail, why: '' }
}

const good: MachineFacts = {
  home: '/srv/demo',
  uid: 0,
  modes: [
    { path: '/srv/demo', kind: 'folder', mode: 0o711, uid: 0, needs: 'write' },
    { path: '/srv/demo/daemon/keys/node', kind: 'file', mode: 0o600, uid: 0, needs: 'own' }
  ],
  space: { freeBytes: 10_000_000_000, needBytes: 70_000_000 },
  capabilities: withCapabilities('reflink', 'netwatch-full'),
  confinement: {
    cgroup: null,
    setpriv: '/s',
    prlimit: '/p',
    isRoot: true,
    nofileHard: null,
    codeRangeBytes: 0
  },
  systemd: { runs: true, unit: 'ota-node@demo.service' },
  launcherPid: 7,
  runsReplacedNode: false,
  hasCgroup: true,
  openFiles: 65_536,
  previous: { release: 'r'.repeat(52), fault: null },
  running: 's'.repeat(52)
}
const required: DoctorPolicy = { shadow: 'prefer', phoneHome: 'prefer', user: 'relay' }

const states = (findings: readonly Finding[]): string =>
  findings.map(({ id, state }) => `${id} ${state}`).join(', ')
const machineFinding = (
  id: string,
  change: Partial<MachineFacts>,
  policy = required
): Finding | undefined =>
  diagnoseMachine({ ...good, ...change }, policy).find((finding) => finding.id === id)

const space = (freeBytes: number) =>
  machineFinding('space', { space: { freeBytes, needBytes: 100 } })?.state
const feeds = (...list: readonly string[]) => ({
  feeds: list.map((value) => ({ key: 'k', state: value }))
})
const slot = (value: string) => ({ slot: { slot: 3, invite: 'i', state: value, reason: 'x' } })

test('a launcher on a replaced Node needs a restart', (t) => {
  const found = machineFinding('service', { runsReplacedNode: true })
  t.is(found?.state, 'warn')
  t.ok(JSON.stringify(found).includes('systemctl restart ota-node@demo.service'))
})

test('a healthy machine passes every check', (t) => {
  const ids = 'modes space jail egress snapshot isolation limits service open-files way-back'
  t.is(
    states(diagnoseMachine(good, required)),
    ids.replaceAll(/\S+/g, '$& ok').replaceAll('ok ', 'ok, ')
  )
})

test("a runner's finding replaces the general one", (t) => {
  const own = { id: 'isolation', state: 'ok', text: 'a container', next: null } as const
  const findings = diagnoseMachine({ ...good, runners: [own] }, { ...required, user: null })
  t.alike(
    findings.filter(({ id }) => id === 'isolation'),
    [own]
  )
})

test('loose permissions fail, with a command to fix them', (t) => {
  const keys = '/srv/demo/daemon/keys'
  const finding = (change: object) =>
    machineFinding('modes', {
      modes: [{ path: keys, kind: 'folder', mode: 0o700, uid: 0, needs: 'own', ...change }]
    })
  t.is(finding({})?.state, 'ok')
  t.is(finding({ mode: 0o750 })?.state, 'fail')
  t.is(finding({ mode: 0o750 })?.next, `run: chmod go-rwx ${keys}`)
  t.is(finding({ mode: 0o755, needs: 'write' })?.state, 'ok')
  t.is(finding({ mode: 0o775, needs: 'write' })?.state, 'fail')
  t.ok(finding({ kind: 'link', mode: 0o777 })?.text.includes('is a symlink'))
})

test('free space is compared with what the next install needs', (t) => {
  t.alike([space(200), space(199), space(100), space(99)], ['ok', 'warn', 'warn', 'fail'])
})

test('a missing capability warns, or fails if it is required', (t) => {
  const none = { ...withCapabilities(), jail: null, why: 'no user namespaces' }
  const jail = (shadow: DoctorPolicy['shadow']) =>
    machineFinding('jail', { capabilities: none }, { ...required, shadow })?.state
  t.alike([jail('off'), jail('prefer'), jail('require')], ['ok', 'warn', 'fail'])
  const egress = (phoneHome: DoctorPolicy['phoneHome'], ...has: CapabilityName[]) =>
    machineFinding('egress', { capabilities: withCapabilities(...has) }, { ...required, phoneHome })
      ?.state
  t.alike([egress('off'), egress('prefer'), egress('require')], ['ok', 'warn', 'fail'])
  t.is(egress('require', 'netwatch-count'), 'warn')
  t.is(
    machineFinding('snapshot', { capabilities: withCapabilities('overlay-userns') })?.state,
    'ok'
  )
  t.is(machineFinding('snapshot', { capabilities: withCapabilities() })?.state, 'warn')
})

test('isolation, limits, service, open files and rollback are checked', (t) => {
  t.ok(
    machineFinding('isolation', {}, { ...required, user: null })?.text.startsWith('isolation: none')
  )
  const means = { ...good.confinement, isRoot: false }
  t.is(machineFinding('isolation', { confinement: means })?.state, 'warn')
  t.ok(machineFinding('limits', { hasCgroup: false })?.text.includes('prlimit'))
  const bare = { ...good.confinement, prlimit: null }
  t.is(machineFinding('limits', { hasCgroup: false, confinement: bare })?.state, 'warn')
  const unit = machineFinding('service', { systemd: { runs: true, unit: null } })
  t.is(unit?.next, 'run: ota-node install')
  const files = (openFiles: number | null) => machineFinding('open-files', { openFiles })?.state
  t.alike([files(null), files(4_096), files(1_024), files(256)], ['ok', 'ok', 'warn', 'fail'])
  const fault = { release: 'r'.repeat(52), fault: 'its folder is not there' }
  t.is(machineFinding('way-back', { previous: fault })?.state, 'fail')
  t.is(machineFinding('way-back', { previous: null })?.state, 'ok')
  t.is(machineFinding('way-back', { running: null })?.state, 'ok')
})

const network = foundNetwork()
const found = admit(emptyTrustState(network.id), network.first, testNowMs)
const trustState = 'trustState' in found && found.trustState ? found.trustState : null
const status = {
  daemon: VERSION,
  clockSkewMs: 0,
  freshness: { state: 'fresh', ageMs: MINUTE, claim: null },
  peers: 3,
  slot: null,
  alarms: []
} as unknown as NodeStatus

async function networkFindings(t: { tmp(): Promise<string> }, change: Partial<NetworkFacts> = {}) {
  const file = join(await t.tmp(), 'x.toml')
  const { config } = await readConfig({ file, named: false, env: {}, flags: {} })
  const expiresMs = trustState?.trust?.body.expiresMs ?? 0
  const nowMs = expiresMs - 61 * DAY
  return diagnoseNetwork({
    nowMs,
    status,
    ...feeds('reading'),
    trustState,
    config,
    ...change
  })
}

test('a connected node passes; some checks are omitted without a daemon', async (t) => {
  const ok = 'daemon ok, clock ok, trust ok, freshness ok, feeds ok, peers ok, slot ok'
  t.is(states(await networkFindings(t)), ok)
  t.is(states(await networkFindings(t, { status: null })), 'daemon warn, clock ok, trust ok')
})

test('a trust that expires within sixty days and a wrong clock are reported', async (t) => {
  const state = async (id: string, change: Partial<NetworkFacts>) =>
    (await networkFindings(t, change)).find((finding) => finding.id === id)?.state
  const expiresMs = trustState?.trust?.body.expiresMs ?? 0
  t.is(await state('trust', { nowMs: expiresMs - 59 * DAY }), 'fail')
  t.is(await state('trust', { nowMs: expiresMs + 1 }), 'fail')
  t.is(await state('trust', { trustState: null }), 'warn')
  t.is(await state('clock', { nowMs: 0 }), 'fail', 'earlier than the trust')
  const skew = async (clockSkewMs: number | null) =>
    await state('clock', { status: { ...status, clockSkewMs } })
  t.alike(
    [await skew(null), await skew(MINUTE), await skew(-HOUR), await skew(2 * HOUR)],
    ['ok', 'ok', 'warn', 'fail']
  )
})

test('advice that needs a key has another for the operator of a public network', async (t) => {
  const dropped = { code: 'NO_PEERS', text: 'nobody answers there', untilMs: 0 }
  const held = { slot: 1, invite: '', state: 'held', inviteFiles: ['/var/lib/cloud/user-data'] }
  const whyNoPeers = { cause: 'alone', text: 'alone', remedy: 'keep "ota-publish seed" running' }
  const faults = { peers: 0, mirrors: [{ url: '/m', dropped }], slot: held, whyNoPeers }
  const findings = await networkFindings(t, {
    nowMs: trustState!.trust!.body.expiresMs,
    status: { ...status, ...faults } as unknown as NodeStatus
  })
  const needKeys = findings.filter(({ next }) => next?.includes('ota-publish'))
  t.alike(needKeys.map(({ id }) => id).toSorted(), ['invite', 'mirror', 'peers', 'trust'])
  for (const { forOperator = '' } of needKeys)
    t.ok(/ask the (network's )?signers/.test(forOperator) && !forOperator.includes('ota-publish'))
})

test('peer, mirror, version, freshness, feed and slot problems are reported', async (t) => {
  const state = async (id: string, change: object, more: Partial<NetworkFacts> = {}) =>
    (await networkFindings(t, { status: { ...status, ...change }, ...more })).find(
      (finding) => finding.id === id
    )
  t.is((await state('peers', { peers: 0 }))?.state, 'fail')
  const dropped = { code: 'NO_PEERS', text: 'nobody answers there', untilMs: 0 }
  const served = { peers: 0, mirrors: [{ url: '/m', dropped: null }] }
  const lost = { peers: 0, mirrors: [{ url: '/m', dropped }] }
  t.alike(
    [(await state('peers', served))?.state, (await state('mirror', served))?.state],
    ['warn', 'ok']
  )
  t.alike(
    [(await state('peers', lost))?.state, (await state('mirror', lost))?.state],
    ['fail', 'warn']
  )
  t.is((await state('daemon', { daemon: '0.0.1' }))?.state, 'warn')
  const self = { fault: null, running: { label: '0.0.1' } }
  t.is((await state('daemon', { daemon: '0.0.1', self }))?.state, 'ok', 'self-updated')
  t.is((await state('daemon', { self: { ...self, fault: 'no slot' } }))?.state, 'warn')
  const fresh = async (value: string) =>
    (await state('freshness', { freshness: { state: value, ageMs: null } }))?.state
  t.alike(
    [await fresh('none'), await fresh('stale'), await fresh('frozen')],
    ['ok', 'warn', 'fail']
  )
  t.is((await state('feeds', {}, feeds('reading', 'dead')))?.state, 'warn')
  t.is((await state('feeds', {}, feeds('dead', 'forked')))?.state, 'fail')
  t.is((await state('slot', slot('held')))?.state, 'ok')
  t.is((await state('slot', slot('doubled')))?.state, 'fail')
  t.is((await state('slot', slot('refused')))?.state, 'fail')
})

test('doctor checks a real home without a daemon and exits with 1 on failure', async (t) => {
  const home = await t.tmp()
  await mkdir(join(home, 'daemon', 'keys'), { recursive: true })
  await chmod(home, 0o711)
  await chmod(join(home, 'daemon'), 0o700)
  await chmod(join(home, 'daemon', 'keys'), 0o700)
  await writeFile(join(home, 'daemon', 'keys', 'node'), 'x')
  await chmod(join(home, 'daemon', 'keys', 'node'), 0o644)
  const { exit, lines } = await runNodeCli(['doctor', '--home', home, '--json'])
  t.is(exit, 1)
  const final = lines.at(-1) as { readonly code: string }
  t.is(final.code, 'FAULTS_FOUND')
  const findings = lines
    .filter(({ tag }) => tag === 'finding')
    .map(({ data }) => data as unknown as Finding)
  const modes = findings.find(({ id }) => id === 'modes')
  t.is(modes?.state, 'fail')
  t.ok(modes?.text.startsWith('daemon/keys/node is accessible to others'))
  t.ok(findings.some(({ id, state }) => id === 'daemon' && state === 'warn'))
  const isOk = (name: string) => findings.some(({ id, state }) => id === name && state === 'ok')
  t.ok(isOk('addons') && isOk('packages'), 'the installation is checked')
  t.is(isOk('jail-node'), isOk('jail'), 'Node runs in the jail, if there is one')
  t.ok(findings.length >= 13, `${findings.length} checks ran`)
  const absent = await runNodeCli(['doctor', '--home', join(home, 'none'), '--json'])
  t.is(absent.exit, 1)
})

const dhtState = (facts: Partial<NodeStatus>) => checkDht(facts as NodeStatus)?.state

test('an unreachable DHT is a warning unless a TCP peer is connected', (t) => {
  t.is(dhtState({ reachesDht: false }), 'warn')
  t.is(dhtState({ reachesDht: false, hasTcpPeer: false }), 'warn')
  t.is(dhtState({ reachesDht: false, hasTcpPeer: true }), 'ok')
  t.is(dhtState({ hasTcpPeer: true }), undefined)
})
