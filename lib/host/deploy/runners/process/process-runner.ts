import { finding } from '../../diagnostics/finding.ts'
import type { Runner } from '../../runner/runner.ts'
import { runShadow } from '../../shadow/jail-run.ts'
import { everyPeerWarning, trustsEveryPeer } from '../../spec/default-proxies.ts'
import { mergeRunSpec } from '../../spec/runspec.ts'
import { runHook } from '../../state/jailed-hook.ts'
import { findHiddenDependency } from './hidden-dependency.ts'
import { execBesideApp, runOnItsOwn } from './run-command.ts'
import { checkLocalCommand, findStartFault } from './start-command.ts'
import { processRequirements, processSuspects } from './suspects.ts'

/** Releases whose `start` command runs directly on the host. */
export const processRunner: Runner = {
  accepts: () => true,
  owns: ({ runner, argv }) => runner === undefined && argv.length > 0,
  writesToTree: true,
  createSpec: async (candidate, local) => mergeRunSpec(candidate, local),
  checkSpec: checkLocalCommand,
  requirements: processRequirements,
  suspects: processSuspects,
  doctor: async (site, installed) =>
    installed !== null && (await trustsEveryPeer(site, installed))
      ? [finding('proxies', 'warn', everyPeerWarning.text, everyPeerWarning.next)]
      : [],
  program: {
    spawnOrder: async (_app, order) => order,
    exec: execBesideApp,
    run: runOnItsOwn,
    runHook,
    runShadow,
    hiddenDependency: findHiddenDependency,
    startFault: findStartFault
  }
}
