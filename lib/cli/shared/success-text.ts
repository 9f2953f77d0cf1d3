/** Counts the nodes that succeeded, and calls none good that measured no traffic. */
export function successText(view: { readonly good: number; readonly unmeasured?: number }): string {
  const { good, unmeasured = 0 } = view
  return `${good - unmeasured} good${unmeasured === 0 ? '' : `, ${unmeasured} unmeasured`}`
}
