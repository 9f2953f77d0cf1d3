import type { Code } from '../../../core/base/error-codes.ts'
import { hasOnlyOneRelease, type OtherReleases } from '../../../core/cutover/only-release.ts'
import { hasRecovered, recoveredText } from '../../../core/problems/facts.ts'
import { probeFault } from '../../../core/records/node-faults.ts'
import type { StatusView } from '../../../daemon/node/views/views.ts'

/** The meaning and remedy of each alarm code, as shown by `status`. */
const descriptions: Partial<Readonly<Record<Code, string>>> = {
  TRUST_FORK: 'two valid trusts conflict: installs are blocked until both sides sign a new trust',
  TRUST_EXPIRED: 'the trust has expired: installs are blocked until the signers renew it',
  TRUST_UNSETTLED: 'no trust received yet, or too few sources agree on the latest one',
  EQUIVOCATION:
    'two releases have the same number: both are blocked until the signers publish a higher one',
  FEED_FORK: 'a feed has two conflicting histories and was dropped; other feeds still work',
  FEED_JUNK: 'a feed contains invalid data and was dropped; other feeds still work',
  FEED_DEAD: 'a feed has been unavailable for days: a new trust should replace it',
  STALE: 'no beacon for an hour: upgrades pause until one arrives; the app keeps running',
  FROZEN: 'no beacon for a day: installs are blocked until one arrives; the app keeps running',
  WITHHELD: 'beacons announce statements that no peer provides: they may be withheld',
  TRUST_WITHHELD: 'beacons announce a newer trust that no peer provides: it may be withheld',
  CLOCK_SKEW:
    'the clock is wrong: peers ignore a node five minutes ahead, and an hour off blocks upgrades',
  ATTEST_CONFLICT:
    'a builder attests a different tree than the signed one: the release is blocked until resumed',
  PROTOCOL_RANGE:
    'the network no longer supports this protocol version: update Upswell to receive releases',
  SLOT_CLASH: 'two nodes claim one key or invite slot: ota-node doctor shows whether this is one',
  BAD_TREE: 'an installed release is damaged: its repair needs a peer, a mirror or ota-node import',
  TAKE_BACK_FAILED: 'the rollback failed: operator action required',
  NOTHING_PERMITTED: 'no installed version is allowed to run: operator action required',
  ERA_UNSUPPORTED:
    'the installed release does not support an active era: the app waits for one that does',
  HASH_MISMATCH: 'files of the running release were modified: investigate; a restart restores them',
  NOT_PERSISTED:
    'files were added or changed in a release folder or container, and the next release will not see those files; delete them if they are not needed; otherwise list them under "persist" or "image.volumes" in ota.json',
  HEALTH_FAILED: 'the app is failing its health probes: see log/app.log in the home',
  CRASH_LOOP: 'the app is crashing repeatedly: see log/app.log in the home',
  APP_DOWN: 'the app is not running: see ota-node why',
  NO_SPACE: 'not enough disk space for a release: the upgrade resumes when space is available',
  DISK_MISSING: 'the disk of persist/ is missing: the app starts once it is mounted',
  STATE_UNUSABLE:
    'the node cannot use state/live, and starts no app: see the warning in ota-node status',
  NO_PERMISSION: 'access to a file or port was denied: see ota-node why',
  HELD: 'held by the operator: no new release is installed until unhold',
  PAUSED: 'the rollout is paused or braked: it continues when that expires or is lifted',
  HALTED: 'the fleet halted the release, or its signers aborted it: it stays blocked',
  QUEUED: 'the release waits for another rollout of its channel to end',
  JOURNAL_DAMAGED: 'the journal cannot be used: check the disk and the Upswell version, and restart'
}

export const noPreviousText = 'the release failed, and there is no previous version'

/** Returns the description of an alarm, or a pointer to the documentation. */
export function describeAlarm(
  code: string,
  node?: OtherReleases &
    Partial<Pick<StatusView, 'faults' | 'wayBack' | 'app' | 'analysis' | 'state'>>
): string {
  if (code === 'HEALTH_FAILED' && probeFault(node?.faults?.parts) !== undefined)
    return "the app's health is unknown: another instance answers its probes; stop that copy, or see --listen"
  if (code === 'TAKE_BACK_FAILED' && node !== undefined && hasOnlyOneRelease(node))
    return `${noPreviousText}: wait for the signers to release a fix, or correct the machine or its settings`
  if (code === 'HEALTH_FAILED' && node?.app?.health === 'well' && isWorse(node.analysis))
    return 'the app passes its health probes, but the analysis has found a regression: see ota-node why'
  if (code === 'TAKE_BACK_FAILED' && hasRecovered(node ?? {}))
    return `${recoveredText}; the node goes on by itself`
  if (code === 'TAKE_BACK_FAILED' && node?.faults?.diagnosis?.isUnblamed === true)
    return 'the rollback failed: the node keeps trying by itself; see ota-node why'
  if (code === 'APP_DOWN' && node?.state === 'back')
    return 'the node is rolling back, and the previous version is not ready yet'
  if (code === 'NOTHING_PERMITTED' && node?.wayBack === 'none')
    return 'the release was stopped, but this node cannot go back: wait for the signers to release a fix'
  return Object.hasOwn(descriptions, code) ? (descriptions[code as Code] ?? fallback) : fallback
}

function isWorse(analysis: StatusView['analysis']): boolean {
  return analysis?.state === 'regressed' || analysis?.state === 'failed'
}

const fallback = 'see the table of codes in docs/reference/exit-codes.md'
