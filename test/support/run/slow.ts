/** Keeps `.ci/run` under 35 minutes on two slow cores. */

/**
 * Files that need about 10 CPU seconds or more, and run before a release instead of in CI. Each group
 * names the tests of its features that stay in CI.
 */
export const slowFiles: readonly string[] = [
  // compat/mixed and compat/servers run old nodes, and every test of stored homes stays.
  'test/e2e/compat/library.test.ts',
  'test/e2e/compat/old-launcher.test.ts',
  'test/e2e/compat/private.test.ts',
  'test/e2e/compat/variables.test.ts',
  // security/access-histories.
  'test/e2e/compat/access-histories.test.ts',
  // sim/signers and histories/keyless-member.
  'test/e2e/histories/signers.test.ts',
  // daemon/lost-files and node/release-fetcher.
  'test/e2e/fleet/edited-release.test.ts',
  // fleet/analysis-errors, and the histories of outages.
  'test/e2e/fleet/analysis-late.test.ts',
  'test/e2e/fleet/analysis-latency.test.ts',
  'test/e2e/fleet/analysis-outage.test.ts',
  'test/e2e/fleet/analysis-split.test.ts',
  // publish/private, publish/access and security/access-histories.
  'test/e2e/fleet/private.test.ts',
  // deploy/full-disk, deploy/params, rollout/votes and gossip/failure-exchange.
  'test/e2e/fleet/full-disk.test.ts',
  'test/e2e/fleet/params-rollback.test.ts',
  'test/e2e/fleet/votes.test.ts',
  'test/e2e/fleet/why.test.ts',
  // daemon/lost-files, trust/slot-collisions and rollout/restored-node.
  'test/e2e/daemon/cloned-homes.test.ts',
  'test/e2e/daemon/damaged-files.test.ts',
  'test/e2e/daemon/restored-homes.test.ts',
  'test/e2e/histories/lost-files.test.ts',
  // The limits of peers and statements, and the unit tests of bundles.
  'test/e2e/daemon/bundle-limits.test.ts',
  'test/e2e/daemon/host-limits.test.ts',
  'test/e2e/daemon/input-limits.test.ts',
  // daemon/self-update, run/shutdown, and the short run of `npm run suite -- crash`.
  'test/e2e/daemon/shutdown.test.ts',
  'test/e2e/host/launcher/daemon-kill.test.ts',
  // containers/one-node, and test/integration/host/container.
  'test/e2e/deploy/containers.test.ts',
  // dashboard/large-fleet and deploy/data-releases.
  'test/e2e/dashboard/halt.test.ts',
  'test/e2e/docs/data-guide.test.ts',
  // offline/offline-guide, feed/mirror and publish/patches.
  'test/e2e/offline/bundle.test.ts',
  'test/e2e/offline/mirror-follows.test.ts',
  'test/e2e/publish/release-cores.test.ts',
  // publish/rotation and publish/outdated-request.
  'test/e2e/cli/publish/key-compromise.test.ts',
  'test/integration/cli/publish/outdated-home.test.ts',
  // builder/source-build, fleet/handover and updater/updater.
  'test/e2e/security/source-build.test.ts',
  'test/e2e/host/launcher/socket-handover.test.ts',
  'test/integration/library/updater/pause.test.ts',
  'test/integration/library/updater/processes.test.ts',
  'test/integration/library/updater/restart.test.ts',
  'test/integration/library/single-executable.test.ts',
  'test/integration/library/updater/second-start.test.ts',
  'test/integration/library/updater/signals.test.ts',
  // histories/network-kinds, rollout/follower-histories and rollout/returning-node.
  'test/e2e/sim/long-outage.test.ts',
  'test/e2e/sim/network-kinds.test.ts',
  // rollout/staged-plan, sim/rehearse and the unit tests of the simulator.
  'test/e2e/cli/publish/run-simulation.test.ts',
  'test/e2e/sim/delivery-order.test.ts',
  'test/e2e/sim/rollout.test.ts',
  // histories/clusters, deploy/operator-hooks and node/wrong-clocks.
  'test/e2e/histories/busy-hook.test.ts',
  'test/e2e/histories/cluster-pace.test.ts',
  'test/e2e/histories/cluster-views.test.ts',
  'test/e2e/histories/wrong-clock.test.ts',
  // histories/estimates and histories/pace.
  'test/e2e/histories/estimates-seeded.test.ts',
  // rollout/proof and rollout/exposure.
  'test/e2e/histories/proof.test.ts',
  // histories/words.
  'test/e2e/histories/outlook.test.ts',
  'test/e2e/histories/words-seeds.test.ts',
  // feed/download-routes, fleet/peer-seeding and security/feeds.
  'test/integration/net/feed/store-histories.test.ts',
  'test/integration/net/feed/tree-cores.test.ts',
  // rollout/control-restart and node/baseline-restart.
  'test/e2e/fleet/sham-restart.test.ts',
  // publish/ask, publish/release, publish/rotation, docs/publish-guide and security/eras.
  'test/e2e/cli/publish/ceremony.test.ts',
  'test/e2e/cli/publish/quiet-release.test.ts',
  'test/e2e/daemon/rotation-and-eras.test.ts',
  'test/e2e/docs/ci-guide.test.ts',
  // updater/updater and updater/histories.
  'test/e2e/updater/fleet.test.ts',
  // feed/folders and contract/hyperswarm.
  'test/e2e/cli/publish/release-seeds.test.ts',
  'test/e2e/sim/shared-swarm-crowd.test.ts',
  'test/e2e/updater/newcomers.test.ts',
  // container/container.
  'test/integration/host/container/crun.test.ts',
  // flooding/reports, and the short runs of `npm run suite -- artifact`, `npm run suite -- trust` and `npm run suite -- wire`.
  'test/e2e/security/flooding/fleet-attacks.test.ts',
  'test/security/feed-load.test.ts',
  'test/security/fuzz/artifact.test.ts',
  'test/security/fuzz/trust.test.ts'
]
