import type { NodeConfig } from './schema.ts'

/** Whether `[self]` configures a network from which the daemon updates itself. */
export function hasSelfUpdate({ self }: Pick<NodeConfig, 'self'>): boolean {
  return self.network !== null || self.invite !== null
}
