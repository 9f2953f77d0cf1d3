/** Tells a failed first install from a failed rollback, for the texts of a status. */

/** The releases that a node's status shows beside the running one. */
export interface OtherReleases {
  readonly previous: object | null
  readonly next: object | null
}

/** If the only release of a node fails, no rollback is tried, so none can be said to have failed. */
export function hasOnlyOneRelease({ previous, next }: OtherReleases): boolean {
  return previous === null && next === null
}
