/** Explains each state that the page can show. */
import type { HeadlineState, RowState } from '../../fleet/types.ts'

export const rolloutMeanings: Readonly<Record<HeadlineState, string>> = {
  'not started': 'No node has begun to install this release.',
  testing: 'Nodes try the release beside the running version, without real traffic.',
  installing: 'The first release has no stages, so every node installs it at once.',
  'rolling out': 'The nodes of the current stage are switching to the release.',
  observing: 'The nodes of the current stage serve the release, and are being measured.',
  'planned switch': 'The nodes have the release, and switch when the app allows it.',
  retrying: 'A node has had a problem, and checks whether the release was the cause.',
  outage: 'Something outside the release is failing, so the nodes cannot judge it now.',
  blocked: 'No further node may start the release now.',
  stalled: 'The rollout cannot advance until something changes.',
  failing: 'The release has problems on some nodes, but has not been halted.',
  halting: 'The nodes have found the release at fault, and are confirming that.',
  halted: 'The nodes have found the release at fault. No further node installs it.',
  failed: 'The nodes that tried the release could not run it.',
  rejected: 'The release did not get the approvals that its plan requires.',
  aborted: 'The signers have withdrawn the release.',
  completed: 'The rollout has ended, and new nodes install this release.',
  replaced: 'A newer release has taken its place.',
  unknown: 'No node answers, so the rollout cannot be followed.'
}

export const nodeMeanings: Readonly<Record<RowState, string>> = {
  running: 'Serves the version shown.',
  downloading: 'Serves the version shown, and downloads a newer release.',
  testing: 'Tries the new release without real traffic. The version shown still serves.',
  upgrading: 'Is switching to the new release.',
  measuring: 'Serves the new release, and compares it with the previous version.',
  failing: 'Has a running app, but also a critical problem.',
  'rolling back': 'Is returning to the previous version.',
  'rolled back': 'Has run the new release, and has gone back to the version shown.',
  'not upgraded': 'Could not install the new release, and still serves the version shown.',
  held: 'Its operator keeps it on the version shown.',
  down: 'Answers, but its app does not work.',
  'no app': 'Has not installed any release yet.',
  'shut down': 'Said that it was stopping, and has not returned.',
  offline: 'Does not answer. Its app may or may not be running.',
  unknown: 'Has not answered since the dashboard connected, or is set to send no status.'
}
