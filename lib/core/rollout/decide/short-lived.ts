import type { SelfFacts } from './input.ts'

export interface ProgramFacts extends SelfFacts {
  readonly shortLived?: boolean
}

/** Whether the program may exit within seconds. It syncs on demand instead of waiting for timers. */
export function isShortLived(self: ProgramFacts): boolean {
  return self.shortLived === true
}
