/**
 * Details that a node adds to the faults in its status, such as the HTTP route that is most affected. They
 * only change how a fault is described. The browser code shares these types, so this file has no imports.
 */

/** The route that a fault affects most. */
export type RouteChange = {
  /** `failed`, `unanswered` or `refused` for a share in ppm, or `p50`, `p95` or `p99` for microseconds. */
  readonly measure: string
  /** Null if the route had no requests before. */
  readonly old: number | null
  readonly new: number
  /** How many further routes are affected. */
  readonly others: number
  /** A number that replaces the route's name in the public status. 0 if the name stays on the node. */
  readonly alias: number
  /** Chosen by the app and its clients, so escape it. Not sent with the status. */
  readonly name?: string
}

export type Diagnosis = {
  /** The app's processes work, and its latest requests have succeeded. */
  readonly worksAgain: boolean
  /** A rollback has failed, and the node does not blame the release for it. */
  readonly isUnblamed: boolean
  /** This release and its predecessor have both failed here. */
  readonly shared: {
    readonly release: string
    /** What failed on one version now fails on the other. */
    readonly isOngoing: boolean
    /** The node has yet to judge the release again. */
    readonly awaitsVerdict: boolean
  } | null
  /** The route behind the rise in errors. */
  readonly risenRoute: RouteChange | null
  /** The route on which the comparison of new and old version has found, or suspects, a regression. */
  readonly compared: {
    /** The first eight characters of the release's id. */
    readonly release: string
    /** It is still clearly worse after the usual warm-up, but that is not proven yet. */
    readonly isInDoubt: boolean
    readonly route: RouteChange | null
  } | null
}
