/**
 * The transitions (edges) of the upgrade state machine, with the numbers that the journal stores. Never reuse
 * a number. Unused: 5 and 23 (building is part of fetching), 19 (a restart after an exit is not journaled)
 * and 37 (lifting a quarantine has its own line type).
 */
export const edgeNumbers = {
  recover: 0,
  admit: 1,
  fetched: 2,
  verified: 3,
  unpacked: 4,
  prepared: 6,
  beginTurn: 7,
  snapshotTaken: 8,
  testMigrated: 9,
  shadowReady: 10,
  checked: 11,
  endShadowTurn: 12,
  beginHandover: 13,
  writePointer: 14,
  beginTrial: 15,
  endWarmPeriod: 16,
  commit: 17,
  finishCommit: 18,
  localFailure: 20,
  hashMismatch: 21,
  invalidTree: 22,
  superseded: 24,
  halted: 25,
  withheld: 26,
  blocked: 27,
  checkFailed: 28,
  checksInterrupted: 29,
  abortHandover: 30,
  rollBackOnFailure: 31,
  rollBackOnRequest: 32,
  finishRollback: 33,
  rollbackFailed: 34,
  resolveStuck: 35,
  cancelRollback: 36,
  updateOp: 38
} as const satisfies Record<string, Edge>

export type EdgeName = keyof typeof edgeNumbers

/** The names that `history --json` prints for the numbers. Programs read them. */
export const EDGES = {
  0: 'recovered',
  1: 'admitted',
  2: 'fetched',
  3: 'verified',
  4: 'unpacked',
  6: 'waiting',
  7: 'go',
  8: 'snapshot',
  9: 'migrated',
  10: 'shadow',
  11: 'checked',
  12: 'shadowed',
  13: 'cutover',
  14: 'flip',
  15: 'trial',
  16: 'warm-over',
  17: 'committed',
  18: 'idle',
  20: 'local-failure',
  21: 'hash-differs',
  22: 'tree-rule',
  24: 'superseded',
  25: 'halted',
  26: 'withheld',
  27: 'blocked',
  28: 'failed-check',
  29: 'rehearsal-loop',
  30: 'not-cut-over',
  31: 'take-back',
  32: 'undo',
  33: 'taken-back',
  34: 'stuck',
  35: 'unstuck',
  36: 'resumed',
  38: 'noted'
} as const

export type Edge = keyof typeof EDGES
