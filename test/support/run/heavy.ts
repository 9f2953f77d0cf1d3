/** Keeps `npm test` at two minutes on two slow cores. */

/** Files of `test/unit` and `test/repo` that need about 3 CPU seconds or more, and run only in CI. */
export const heavyFiles: readonly string[] = [
  'test/repo/bundle.test.ts',
  'test/repo/commonjs.test.ts',
  'test/repo/lazy-loading.test.ts',
  'test/repo/public-api.test.ts',
  'test/repo/runner.test.ts',
  'test/repo/schedule.test.ts',
  'test/unit/cli/node/verify.test.ts',
  'test/unit/cli/publish/copied-store.test.ts',
  'test/unit/cli/publish/draw-signers.test.ts',
  'test/unit/cli/publish/export-aborted.test.ts',
  'test/unit/cli/publish/old-networks.test.ts',
  'test/unit/cli/publish/params.test.ts',
  'test/unit/cli/publish/process-review.test.ts',
  'test/unit/cli/publish/replace-signers.test.ts',
  'test/unit/cli/publish/review.test.ts',
  'test/unit/cli/publish/sole-signer.test.ts',
  'test/unit/cli/publish/under-stress.test.ts',
  'test/unit/core/artifact/fast-patch.test.ts',
  'test/unit/core/artifact/literals.test.ts',
  'test/unit/core/artifact/pack-cache.test.ts',
  'test/unit/core/artifact/pack-patches.test.ts',
  'test/unit/core/artifact/patch.test.ts',
  'test/unit/core/artifact/repack.test.ts',
  'test/unit/core/artifact/stamp-index.test.ts',
  'test/unit/core/artifact/tune-alignment.test.ts',
  'test/unit/core/authority/late-joiner.test.ts',
  'test/unit/core/authority/statement-exchange.test.ts',
  'test/unit/core/cutover/decisions.test.ts',
  'test/unit/core/cutover/failed-rollback.test.ts',
  'test/unit/core/cutover/journal.test.ts',
  'test/unit/core/cutover/unclean-stops.test.ts',
  'test/unit/core/evidence/draws.test.ts',
  'test/unit/core/processes/crash-rate.test.ts',
  'test/unit/core/records/cron-rules.test.ts',
  'test/unit/core/records/ota-schema.test.ts',
  'test/unit/core/records/strict-decoding.test.ts',
  'test/unit/core/rollout/analysis/client-verdicts.test.ts',
  'test/unit/core/rollout/analysis/gross-failure.test.ts',
  'test/unit/core/rollout/analysis/worse-release.test.ts',
  'test/unit/core/rollout/analysis/error-output.test.ts',
  'test/unit/core/rollout/analysis/kept-baseline.test.ts',
  'test/unit/core/rollout/analysis/verification.test.ts',
  'test/unit/core/rollout/auto-plan.test.ts',
  'test/unit/core/rollout/control-reports.test.ts',
  'test/unit/core/rollout/control-restart.test.ts',
  'test/unit/core/rollout/e-process.test.ts',
  'test/unit/core/rollout/exposure.test.ts',
  'test/unit/core/rollout/first-stage.test.ts',
  'test/unit/core/rollout/gate/scenarios.test.ts',
  'test/unit/core/rollout/health.test.ts',
  'test/unit/core/rollout/intermittent-plan.test.ts',
  'test/unit/core/rollout/late-halt.test.ts',
  'test/unit/core/rollout/min-age.test.ts',
  'test/unit/core/rollout/mode-rules.test.ts',
  'test/unit/core/rollout/open-hold.test.ts',
  'test/unit/core/rollout/outcome/in-service.test.ts',
  'test/unit/core/rollout/plan-fields.test.ts',
  'test/unit/core/rollout/prefetch.test.ts',
  'test/unit/core/rollout/progress/egress-question.test.ts',
  'test/unit/core/rollout/progress/resource-hold.test.ts',
  'test/unit/core/rollout/progress/suspended-pass.test.ts',
  'test/unit/core/rollout/small-plan.test.ts',
  'test/unit/core/rollout/state/maintenance-windows.test.ts',
  'test/unit/core/rollout/strata.test.ts',
  'test/unit/core/rollout/weights.test.ts',
  'test/unit/core/trust/derive-state.test.ts',
  'test/unit/core/trust/eviction.test.ts',
  'test/unit/core/trust/old-networks.test.ts',
  'test/unit/daemon/node/analysis.test.ts',
  'test/unit/daemon/node/alarm-monitor.test.ts',
  'test/unit/daemon/node/baseline-restart.test.ts',
  'test/unit/daemon/node/era-signalling.test.ts',
  'test/unit/daemon/node/eras.test.ts',
  'test/unit/daemon/node/node.test.ts',
  'test/unit/daemon/node/operator-changes.test.ts',
  'test/unit/daemon/node/operator-commands.test.ts',
  'test/unit/daemon/node/peer-checks.test.ts',
  'test/unit/daemon/node/verify.test.ts',
  'test/unit/daemon/node/workers.test.ts',
  'test/unit/daemon/node/wrong-clocks.test.ts',
  'test/unit/daemon/processes/process-coordinator.test.ts',
  'test/unit/library/choices.test.ts',
  'test/unit/library/notices.test.ts',
  'test/unit/library/subscribe/connect.test.ts',
  'test/unit/net/feed/bundle.test.ts',
  'test/unit/publisher/pack/ignored-paths.test.ts',
  'test/unit/publisher/secret-wiping.test.ts',
  'test/unit/publisher/sim/pace.test.ts',
  'test/unit/publisher/sim/traffic.test.ts'
]

/** Above 3 seconds, because the first file of a batch also loads the modules of the others. */
const maxCpuSeconds = 4
/** On a slower machine, the limit is this share of all files' CPU time instead. */
const maxShare = 0.02

/** Names the files that belong in `heavyFiles`. CPU time varies too much to fail a run for it. */
export function heavyFileWarnings(
  runs: ReadonlyMap<string, { readonly cpuSeconds: number }>
): string[] {
  const total = [...runs.values()].reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0)
  return [...runs]
    .filter(([, { cpuSeconds }]) => cpuSeconds > Math.max(maxCpuSeconds, maxShare * total))
    .map(
      ([file, { cpuSeconds }]) =>
        `too heavy for "npm test": ${file} took ${cpuSeconds.toFixed(1)} CPU seconds. ` +
        'Make it faster, or add it to test/support/run/heavy.ts.'
    )
}
