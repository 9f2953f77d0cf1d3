import type { StatusView } from '../node/views/views.ts'
import type { NodeStatus } from './node-status.ts'

/** Whether a first install has been reported as too slow, and is left to finish. */
export function isStartingLate({ running, state, next, quarantine }: StatusView): boolean {
  const hasFailed = quarantine.some(({ release }) => release === next?.release)
  return running === null && state === 'cutover' && hasFailed
}

/** Whether the installed release is in use: a healthy process or service, or the files of a data release. */
export function isServing({ running, state, app, machine }: NodeStatus): boolean {
  if (running === null || state === 'cutover' || state === 'back') return false
  if (machine?.service !== undefined) return machine.service.health === 'well'
  return machine?.data !== undefined || app?.health === 'well'
}
