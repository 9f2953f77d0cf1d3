import type { NodeStatus } from './node-status.ts'

/** Whether the installed release is in use: a healthy process or service, or the files of a data release. */
export function isServing({ running, state, app, machine }: NodeStatus): boolean {
  if (running === null || state === 'cutover' || state === 'back') return false
  if (machine?.service !== undefined) return machine.service.health === 'well'
  return machine?.data !== undefined || app?.health === 'well'
}
