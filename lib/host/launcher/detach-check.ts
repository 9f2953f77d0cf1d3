import type { AppSlot } from './slot.ts'

/** The reason the app cannot keep running without the launcher; null if it can. */
export function detachBlocker(slots: readonly AppSlot[], pid: number | null): string | null {
  if (slots.length > 1) return 'a hand-over is in progress'
  if (pid === null) return 'no app is running'
  const isProxied = slots.some(({ serving }) => serving === 'relay' || serving === 'hold')
  return isProxied ? 'the app is served through the launcher and is unreachable without it' : null
}
