import { escapeText, formatTable, pluralize } from '../../../core/base/format-text.ts'
import { hasOnlyOneRelease } from '../../../core/cutover/only-release.ts'
import { hasRecovered, recoveredText } from '../../../core/problems/facts.ts'
import {
  awaitsPlannedSwitch,
  isStartingLate,
  type NodeStatus
} from '../../../daemon/status/node-status.ts'
import type { ReleaseView, RolloutStatus } from '../../../daemon/node/views/views.ts'
import { headlineOf } from '../../../publisher/fleet/headline.ts'
import { noPreviousText } from './alarms.ts'
import { holdText, statusRows } from './status.ts'

const upgradeSteps: Readonly<Record<string, string>> = {
  admitted: 'downloading the next release',
  ...Object.fromEntries(
    ['fetched', 'verified', 'unpacked', 'built'].map((state) => [
      state,
      'preparing the next release'
    ])
  ),
  waiting: 'waiting to install the next release; see: ota-node why',
  snapshot: 'copying the state for a test run',
  migrated: 'testing the next release without traffic',
  shadow: 'testing the next release without traffic',
  checked: 'ready to switch to the next release',
  cutover: 'switching to the next release',
  trial: 'watching the new release',
  committed: 'finishing the upgrade',
  back: 'rolling back'
}

/** Keeps the second column in place while rows come and go. */
const nameWidth = 10

/** Rows that describe the set-up or the last upgrade, and never a problem. */
const longOnly = ['generation', 'rehearsal', 'isolation', 'limits', 'shadow', 'restarted', 'labels']

/** `ota-node status` without `--long`: what runs, what is changing and what is wrong. */
export function formatPlainStatus(view: NodeStatus, nowMs: number): readonly string[] {
  const { running, next, previous, rollout, analysis, freshness } = view
  const isCalm = analysis === undefined || (analysis.state === 'passed' && !analysis.hold)
  const isOver = rollout === null || rollout.phase === 'completed'
  const hidden = new Set([
    ...longOnly,
    ...(view.trust === null ? [] : ['trust']),
    ...(['none', 'fresh'].includes(freshness.state) && !freshness.claim ? ['freshness'] : []),
    ...(previous === null || view.wayBack !== 'none' ? ['rollback'] : []),
    ...(isCalm || (isOver && analysis.state === 'not-measured' && !analysis.hold)
      ? ['analysis']
      : []),
    ...(isOver ? ['first shadows'] : [])
  ])
  const replaced: Readonly<Record<string, string | undefined>> = {
    running: releaseText(running),
    state: stateText(view),
    next: releaseText(next),
    rollback: `${releaseText(previous)}, only with --accept-loss`,
    rollout: rollout === null ? '' : rolloutText(rollout, view)
  }
  const quarantine = view.quarantine.filter(({ release }) =>
    [rollout?.release ?? release, running?.release ?? release, next?.release].includes(release)
  )
  // The outlook says what the rollout waits for.
  const shown = { ...view, quarantine, rollout: rollout && { ...rollout, reasons: [] } }
  let section = ''
  const rows = statusRows(shown, nowMs).flatMap(([name, text]) => {
    section = name || section
    const plain = replaced[name] ?? text
    return hidden.has(section) || plain === '' ? [] : [[name.padEnd(nameWidth), plain]]
  })
  return formatTable(rows)
}

function releaseText(view: ReleaseView | null): string {
  return view === null ? 'nothing' : `${escapeText(view.label)}  ${view.release.slice(0, 8)}`
}

function stateText(view: NodeStatus): string {
  const { state, hold, undo, next, machine } = view
  if (isStartingLate(view))
    return 'the app is late, and is left to finish its start; if it hangs: ota-node restart'
  const idle = undo ? ['the running release is withdrawn'] : []
  const settings = machine?.settings?.state
  const isSettings =
    settings === 'trial' || (settings === 'pending' && state === 'cutover' && !next)
  const stuck = hasRecovered(view) ? recoveredText : 'the rollback failed'
  const upgrade =
    state !== 'stuck'
      ? (upgradeSteps[state] ?? state)
      : hasOnlyOneRelease(view)
        ? noPreviousText
        : stuck
  const busy = isSettings ? 'handing over to new settings' : upgrade
  const step = state === 'idle' ? idle : [busy]
  return [...step, ...(hold === null ? [] : [holdText(hold)])].join(', ')
}

/** The node's own evidence, with the publisher's names for the states. */
function rolloutText(rollout: RolloutStatus, view: NodeStatus): string {
  const { label, phase, aborted, treated, good, rejected = 0, retrying = 0 } = rollout
  const failed = rollout.failed - rejected
  const isActive = phase === 'filling' || phase === 'baking'
  const open = failed > 0 && good === 0 ? 'failing' : view.worst === 'PAUSED' ? 'hold' : phase
  const state = awaitsPlannedSwitch(view) ? 'planned' : isActive ? open : phase
  const counts = [
    phase !== 'completed' && treated > 0 && `tried on ${pluralize(treated, 'node')}`,
    failed > 0 && `${failed} failed`,
    rejected > 0 && `${rejected} rejected it`,
    retrying > 0 && aborted !== true && `${retrying} to try again`
  ].filter(Boolean)
  const name = headlineOf(label, aborted ? 'aborted' : state).state
  return `${escapeText(label)} ${name}${counts.length === 0 ? '' : `: ${counts.join(', ')}`}`
}
