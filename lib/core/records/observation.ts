/**
 * What a node has last seen of its serving version, and when. Readers compare these times across nodes.
 * The browser code shares this type, so this file has no imports.
 */
export type Observation = {
  /**
   * - `works`: its requests succeed.
   * - `passes`: its processes pass their probes, and no request shows more.
   * - `fails`: its processes or its requests fail.
   * - `unconfirmed`: it has failed, and nothing recent shows whether it still does.
   * - `unknown`: it is starting.
   */
  readonly result: string
  /** The time since the node first saw that, and since it last did. */
  readonly forMs: number
  readonly ageMs: number
  /** The time since the node switched to the version; null if it does not know. */
  readonly runningMs: number | null
  /** The same for the last change of its variables, from the start of its trial here. */
  readonly variablesMs: number | null
}
