/**
 * What the node needs from its host to manage eras: changes of the app's protocol that all nodes activate at
 * an agreed point, like a hard fork.
 */
export interface EraPorts {
  /** The eras listed in a release's `ota.json`; null if its tree is not on disk. */
  readonly supportedBy: (release: string) => Promise<readonly string[] | null>
  /** The counters last reported by the app. */
  readonly counters: () => Promise<Readonly<Record<string, number>>>
  /** Sends the app the full era list and the lines that changed. */
  readonly notifyApp: (list: readonly string[], changes: readonly string[]) => Promise<void>
}
