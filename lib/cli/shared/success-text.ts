/** Counts the nodes that succeeded, and calls none good that measured no traffic. */
export function successText(view: { readonly good: number; readonly unmeasured?: number }): string {
  const { good, unmeasured = 0 } = view
  return `${good - unmeasured} good${unmeasured === 0 ? '' : `, ${unmeasured} unmeasured`}`
}

const stateNames: Readonly<Record<string, string>> = {
  filling: 'rolling out',
  baking: 'observing',
  hold: 'blocked',
  planned: 'waiting for its planned switch',
  'pending-halt': 'halting'
}

/** A rollout's state in the words of the dashboard. */
export function stateName(state: string): string {
  return stateNames[state] ?? state
}
