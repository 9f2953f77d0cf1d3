import type { AppSlot } from '../slot.ts'

/** The reason the app cannot keep running without the launcher; null if it can. */
export function whyNotAlone(slots: readonly AppSlot[], pid: number | null): string | null {
  if (slots.length > 1) return 'an upgrade is in its hand-over'
  if (pid === null) return 'no app runs'
  const isProxied = slots.some(({ serving }) => serving === 'relay' || serving === 'hold')
  return isProxied ? 'the launcher answers at the address of this app: alone it serves nobody' : null
}
