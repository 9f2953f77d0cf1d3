/** The `doctor` checks of daemon, clock, trust, feeds, peers, mirrors and slot. */
import { VERSION } from '../../core/base/package-version.ts'
import { formatDuration } from '../../core/base/quantities.ts'
import { HOUR, MINUTE } from '../../core/base/units.ts'
import { maxClockSkewMs as aheadMsMax } from '../../core/evidence/gossip-interface.ts'
import { renewalPeriodMs, signedDateMs } from '../../core/trust/queries/trust-dates.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { NodeConfig } from '../../host/config/schema.ts'
import { finding, type Finding } from '../../host/deploy/diagnostics/finding.ts'
import { formatTime } from '../../host/system/date-time.ts'
import type { NodeStatus } from '../status/node-status.ts'

/** Gathered from the daemon, or from the home's files if none is running. */
export interface NetworkFacts {
  readonly nowMs: number
  /** Null if the daemon is unreachable. */
  readonly status: NodeStatus | null
  /** Empty if no daemon is running. */
  readonly feeds: readonly { readonly key: string; readonly state: string }[]
  /** Null if the home contains no statements. */
  readonly trustState: TrustState | null
  readonly config: NodeConfig
}

const skewWarnMs = MINUTE

/** Returns the findings in a fixed order. */
export function diagnoseNetwork(facts: NetworkFacts): readonly Finding[] {
  const { status } = facts
  const local = [checkDaemon(facts), checkClock(facts), checkTrust(facts)]
  if (status === null) return local
  const sources = [
    checkFreshness(status),
    checkFeeds(facts),
    checkPeers(status, facts),
    ...checkMirrors(status)
  ]
  return [...local, ...sources, checkSlot(status), ...checkInvite(status), ...checkFiles(status)]
}

function checkDaemon({ status }: NetworkFacts): Finding {
  if (status === null) {
    const text = 'the daemon is unreachable: checks that need it were skipped'
    return finding('daemon', 'warn', text, 'start its service, or run: ota-node run')
  }
  const { self = null } = status
  if (self !== null && self.fault !== null) {
    const text = `self-update is not working: ${self.fault}`
    return finding('daemon', 'warn', text, 'fix [self], then restart the node')
  }
  if (self !== null && self.running !== null) {
    const text = `the daemon is ${self.running.label}, from the self-update network`
    return finding('daemon', 'ok', text)
  }
  if (status.daemon === VERSION) return finding('daemon', 'ok', `the daemon is ${VERSION}`)
  const text = `the daemon is ${status.daemon}, this program is ${VERSION}`
  const remedy =
    'stop the daemon process: the launcher starts the new one and the app keeps running'
  return finding('daemon', 'warn', text, remedy)
}

function checkClock({ status, trustState, nowMs }: NetworkFacts): Finding {
  const signedMs = trustState === null ? 0 : signedDateMs(trustState)
  if (nowMs < signedMs) {
    const text = `the clock reads ${formatTime(nowMs)}, before the newest signed date`
    return finding('clock', 'fail', text, 'synchronise the clock: timedatectl set-ntp true')
  }
  const skewMs = status?.clockSkewMs ?? null
  if (skewMs === null && status?.alarms.includes('CLOCK_SKEW') === true) {
    const text = 'more than five minutes off every peer'
    return finding('clock', 'fail', text, 'synchronise the clock: timedatectl set-ntp true')
  }
  if (skewMs === null) return finding('clock', 'ok', 'not before the newest signed date')
  const aheadNote = skewMs < -aheadMsMax ? ', ahead of them: they ignore this node' : ''
  const text = `${formatDuration(Math.abs(skewMs))} off the median of the peers${aheadNote}`
  if (Math.abs(skewMs) <= skewWarnMs) return finding('clock', 'ok', text)
  const state = Math.abs(skewMs) > HOUR ? 'fail' : 'warn'
  return finding('clock', state, text, 'synchronise the clock: timedatectl set-ntp true')
}

function checkTrust({ trustState, nowMs, config }: NetworkFacts): Finding {
  const newest = trustState?.trust ?? null
  if (newest === null) {
    const hasNoInvite = config.invite === null
    const inviteHint = hasNoInvite ? '; a members-only network needs: ota-node setup INVITE' : ''
    const remedy = `wait for a peer to send it${inviteHint}`
    return finding('trust', 'warn', 'no trust received yet', remedy)
  }
  const { version, expiresMs } = newest.body
  if (trustState !== null && trustState.fork.length > 0) {
    const text = `trust ${version} conflicts with another: installs are blocked`
    return finding('trust', 'fail', text, 'ask the signers for a trust that both sides sign')
  }
  const leftMs = expiresMs - nowMs
  const left = leftMs <= 0 ? 'has expired' : `expires in ${formatDuration(leftMs)}`
  const text = `trust ${version} ${left}`
  if (leftMs > renewalPeriodMs) return finding('trust', 'ok', text)
  const forOperator = 'ask the signers to renew it'
  const remedy = `${forOperator}: ota-publish trust propose`
  return { ...finding('trust', 'fail', text, remedy), forOperator }
}

function checkFreshness({ freshness: { state, ageMs } }: NodeStatus): Finding {
  if (state === 'none') {
    return finding('freshness', 'ok', 'no beacon is listed: only the trust expiry applies')
  }
  const age = ageMs === null ? 'no beacon received yet' : `last beacon ${formatDuration(ageMs)} ago`
  if (state === 'fresh') return finding('freshness', 'ok', age)
  const severity = state === 'stale' ? 'warn' : 'fail'
  return finding('freshness', severity, `${state}: ${age}`, 'look for other peers: ota-node check')
}

function checkFeeds({ feeds }: NetworkFacts): Finding {
  const live = feeds.filter(({ state }) => state === 'reading')
  const text = `${live.length} of ${feeds.length} feeds are readable`
  if (feeds.length === 0) return finding('feeds', 'ok', 'the trust lists no feeds')
  if (live.length === feeds.length) return finding('feeds', 'ok', text)
  const state = live.length === 0 ? 'fail' : 'warn'
  return finding('feeds', state, text, 'ask the signers to name another feed in the next trust')
}

function checkPeers(status: NodeStatus, { config }: NetworkFacts): Finding {
  const { peers: count, mirrors = [], whyNoPeers: why = null } = status
  if (count > 0 && why === null) return finding('peers', 'ok', `${count} connected`)
  if (mirrors.some(({ dropped }) => dropped === null)) {
    const text = 'no peers connected: this node follows a mirror, after the rest of the fleet'
    return finding(
      'peers',
      'warn',
      text,
      'to take part in rollouts, give it a peer; to skip the wait: ota-node apply --now'
    )
  }
  const { peers: configured, bootstrap } = config.swarm
  const isOffline = configured.length === 0 && bootstrap === 'none'
  if (isOffline) {
    const remedy = 'import releases from a file: ota-node import FILE'
    return finding('peers', 'warn', 'no peers connected, and none configured', remedy)
  }
  if (why !== null) {
    const found = finding('peers', 'fail', `no peers connected: ${why.text}`, why.remedy)
    const forOperator = "check --peers, or ask the network's signers to keep a node online"
    return why.cause === 'alone' || why.cause === 'silent' ? { ...found, forOperator } : found
  }
  const remedy = 'allow outbound UDP, or pass --peers HOST:PORT#KEY to setup or run'
  return finding('peers', 'fail', 'no peers connected', remedy)
}

function checkMirrors({ mirrors = [] }: NodeStatus): readonly Finding[] {
  return mirrors.map(({ url, dropped }) => {
    if (dropped === null) return finding('mirror', 'ok', url)
    const remedy = 'check its address, or export it again: ota-publish export --mirror DIR'
    const forOperator = "check its address, or ask the network's signers"
    return { ...finding('mirror', 'warn', `${url}: ${dropped.text}`, remedy), forOperator }
  })
}

function checkFiles({ alarms }: NodeStatus): readonly Finding[] {
  if (!alarms.includes('BAD_TREE')) return []
  const remedy = 'connect a peer or a mirror that has the release, or run: ota-node import FILE'
  return [finding('files', 'fail', 'an installed release is damaged', remedy)]
}

function checkInvite({ slot }: NodeStatus): readonly Finding[] {
  const copies = (slot?.inviteFiles ?? []).map((path) => {
    const text = `an invite file is still in ${path}, so revoking this node would not keep it out`
    if (!path.startsWith('/var/lib/cloud/')) return finding('invite', 'warn', text, 'delete it')
    const cause = 'user data stays with the provider'
    const remedy = `${cause}: give each machine its own invite, from ota-publish invite --count N`
    const forOperator = `${cause}: ask the network's signers for an invite for each machine`
    return { ...finding('invite', 'warn', text, remedy), forOperator }
  })
  if (slot?.exposed !== true) return copies
  const text = 'a removed signer can read releases through the invite of this node'
  const remedy = 'get a new one and run: ota-node reset-identity --keep-key --invite FILE'
  return [...copies, finding('invite', 'warn', text, remedy)]
}

export function checkSlot({ slot: view, cloned }: NodeStatus): Finding {
  if (cloned === true) {
    const remedy = 'stop the copy and run there: ota-node reset-identity'
    const found = finding('slot', 'fail', 'another machine uses the key of this node', remedy)
    return { ...found, forOthers: ['reset-identity'] }
  }
  if (view === null) return finding('slot', 'ok', 'no slot: open network, or no invite')
  const name = `slot ${view.slot} of its invite`
  if (view.state === 'held') return finding('slot', 'ok', `${name} is claimed only by this node`)
  if (view.state === 'doubled') {
    const remedy = 'run on the newer node: ota-node reset-identity --keep-key --invite FILE'
    return finding('slot', 'fail', `${name} is claimed by another node too`, remedy)
  }
  const state = view.state === 'refused' ? 'fail' : 'warn'
  return finding('slot', state, `${name} does not count: ${view.reason}`, 'ask for a new invite')
}

/** Null if the node uses no DHT, or does not know yet. */
export function checkDht({ reachesDht, hasTcpPeer, whyNoPeers }: NodeStatus): Finding | null {
  if (typeof reachesDht !== 'boolean') return null
  if (reachesDht) return finding('dht', 'ok', 'the DHT is reachable')
  if (hasTcpPeer === true)
    return finding(
      'dht',
      'ok',
      'the DHT is not needed: it is unreachable, but a TCP peer is connected'
    )
  if (whyNoPeers?.cause === 'ipv6')
    return finding('dht', 'warn', whyNoPeers.text, whyNoPeers.remedy)
  const text = 'the DHT is unreachable, so only peers with a known address can be found'
  const remedy =
    'allow outbound UDP and DNS, check --bootstrap, or pass a tcp:// address to --peers; on a closed network, pass --bootstrap none --peers HOST:PORT#KEY to setup'
  return finding('dht', 'warn', text, remedy)
}
