/**
 * An error's code determines the exit status. Both are stable, because scripts and service managers
 * rely on them. 0 is success, and 130 and 143 follow SIGINT and SIGTERM. `ota-node status` exits
 * with its most severe condition, in the order 40, 22, 20, 12, 13, 30, 17, 75.
 */
export const EXIT = {
  INTERNAL: 1, // A bug. Rerun with `--verbose` and report it.
  OVER_LIMIT: 1, // Received data exceeds a limit.
  PROTOCOL_RANGE: 1, // No supported protocol version is shared. Update the older program.
  SLOT_CLASH: 1, // Two nodes use one key or invite slot. Run `reset-identity`.
  FAULTS_FOUND: 1, // A check of `doctor` or `try` failed.
  SIGNER_FAILED: 1, // The external signer returned no signature.
  SLOW_PEER: 1, // A slow peer is temporarily skipped.
  USAGE: 2, // Invalid command or flag. See `help COMMAND`.
  CONFIG_INVALID: 2, // Invalid configuration or home.
  HOST_UNSUPPORTED: 2, // Node, a library or a tool is unsuitable.
  POLICY_INVALID: 2, // Invalid plan field. Nodes do not install the release.
  SPLIT_QUORUM: 2, // Disjoint groups could both sign. Raise the threshold or pass `--allow-split`.
  CONTROL_OUT_OF_BOUNDS: 3, // A widen names a stage that the plan does not allow.
  DRAW_INVALID: 3, // A draw value does not match its Merkle root.
  DRAW_REUSED: 3, // The draw number was already used. Propose with a new one.
  NOTHING_TO_DO: 4, // Nothing to check, apply or clear.
  THRESHOLD_NOT_MET: 10, // Too few signatures from current keys.
  DRAW_INCOMPLETE: 10, // A draw signer's value is missing.
  ORPHANS_RELEASE: 10, // The new trust would leave a release without a quorum. Sign it again.
  ORPHANS_REVOCATION: 10, // The new trust would end a revocation. Repeat it with another key.
  BAD_SIGNATURE: 11, // A signature does not verify.
  BAD_KEY: 11, // Invalid Ed25519 key.
  WRONG_TYPE: 11, // The file contains another type of statement.
  WRONG_NETWORK: 11, // The statement belongs to another network.
  NOT_CANONICAL: 11, // The encoding is damaged or not canonical.
  UNSUPPORTED: 11, // A newer version of Upswell is needed.
  NO_KEY: 11, // No key here can decrypt the private release.
  BAD_TRUST: 12, // The trust has a duplicate key, invalid threshold or missing signature.
  STALE_KEYS: 12, // The readers have changed. Run `rekey`, or propose again.
  TRUST_GAP: 12, // An intermediate trust is missing and has been requested.
  TRUST_FORK: 12, // Two valid trusts conflict. Installs stop until a later one resolves this.
  TRUST_EXPIRED: 12, // Root keys must sign a new trust.
  TRUST_UNSETTLED: 12, // Too few sources agree on the trust. Use the full join string.
  BELOW_CHECKPOINT: 12, // The trust predates or conflicts with the trust checkpoint.
  WRONG_EPOCH: 12, // The release belongs to an ended epoch.
  BOOTSTRAP_MISMATCH: 12, // Stored data does not match the configured network.
  EQUIVOCATION: 12, // Two statements share a number. Publish a higher one.
  OUTDATED_DRAFT: 12, // Something signed since the draft makes it wrong. Draft it again.
  FEED_FORK: 12, // A feed forked and was dropped.
  FEED_JUNK: 12, // A feed is ignored because of invalid blocks.
  FEED_DEAD: 12, // A feed has long been silent. List another in the trust.
  STALE: 13, // No beacon for an hour. Stages do not advance.
  FROZEN: 13, // No beacon for a day. Installs stop.
  WITHHELD: 13, // Beacons name statements that no peer supplies. Installs stop.
  TRUST_WITHHELD: 13, // Beacons name a trust that no peer supplies. Installs stop.
  CLOCK_SKEW: 13, // The clock differs from the peers' clocks. Correct it.
  ROLLBACK_REFUSED: 14, // The release is older than the installed one, or below a floor.
  HASH_MISMATCH: 15, // Content differs from what was signed.
  LENGTH_EXCEEDED: 15, // Content is longer than declared.
  BAD_TREE: 15, // Invalid path, link or `ota.json`.
  NOT_PERSISTED: 15, // The app wrote into its release. List the paths under `persist` or `image.volumes`.
  INCOMPLETE: 15, // Part of the release is missing.
  PATCH_FAILED: 15, // A patch failed. Another download route is used.
  REBUILD_DIFFERS: 15, // The local encoder differs. The release runs but is not fully seeded.
  CANNOT_BUILD: 15, // The jail, git or toolchain is missing, or the build failed.
  BUILD_MISMATCH: 15, // Your build differs from the release. Do not sign it.
  DEPENDENCY_DRIFT: 15, // A dependency differs from the recipe.
  NOT_ELIGIBLE: 16, // This node does not meet the release's requirements.
  HELD: 17, // The node is on hold, or the gate blocks the rollout. See `why`.
  PAUSED: 17, // The signers paused the release.
  HALTED: 17, // The release was halted or aborted.
  QUEUED: 17, // An earlier rollout must end first.
  STALLED: 17, // The rollout cannot continue until someone acts.
  ATTEST_QUORUM_NOT_MET: 18, // Too few organisations have attested.
  ATTEST_CONFLICT: 18, // A builder disputes the digest. A resume can lift the dispute.
  NOT_ENDORSED: 18, // The endorsement is missing, expired or withdrawn.
  VOTE_NOT_MET: 19, // The vote is pending or was lost.
  VOTE_CLOSED: 19, // Voting has ended. A resume opens a new vote.
  HEALTH_FAILED: 20, // The new version did not become or stay healthy.
  CRASH_LOOP: 20, // The new version exited repeatedly.
  APP_DOWN: 20, // The channel has a release, but the app is not running. See `why`.
  EGRESS: 20, // Unexpected egress: the shadow tried an undeclared destination.
  SHADOW_WRITE: 20, // The shadow tried to write to the live state.
  MIGRATION_FAILED: 20, // The migration, its check or the release command failed.
  HOOK_FAILED: 20, // A hook failed or timed out.
  TAKE_BACK_FAILED: 22, // The rollback failed, or there is no previous version. An operator must intervene.
  NOTHING_PERMITTED: 22, // No permitted release is available. The current process keeps running.
  QUARANTINED: 23, // See `quarantine ls`.
  NO_SPACE: 30, // Not enough disk space.
  NO_PERMISSION: 30, // Access to a file or port was denied.
  DISK_MISSING: 30, // The disk of `persist/` is not mounted. The app starts once it is.
  STATE_UNUSABLE: 30, // `state/live` was replaced, or its disk is missing. `status` names the remedy.
  LOCKED: 30, // Another process is using this home.
  STORE_MOVED: 30, // The core store was copied or moved. Using two copies would fork its feeds.
  JOURNAL_DAMAGED: 30, // The journal cannot be repaired. The app runs, but installs stop.
  JOURNAL_NEWER: 30, // A newer version wrote the journal.
  HOOK_RETRIES_SPENT: 31, // A hook asked for too many retries.
  ERA_UNSUPPORTED: 40, // The release lacks an active era. The app is stopped until an upgrade.
  ERA_TOO_SOON: 40, // The era's date is too near, can no longer change, or is after trust expiry.
  ERA_SHARE_LOW: 40, // Too few nodes support the era. Upgrade them or force the date.
  NO_PEERS: 75, // No reachable peer has the data.
  NOT_SEEDED: 75, // Too few peers have a full copy. Keep `seed` running.
  RELOAD_FAILED: 75, // The node keeps its previous settings until the new ones are corrected.
  TIMEOUT: 75 // The time limit passed.
} as const

export type Code = keyof typeof EXIT
