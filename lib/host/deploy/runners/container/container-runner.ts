import { missingForContainers } from '../../../container/check.ts'
import { isImageRelease } from '../../../../core/records/ota-json/image-section.ts'
import type { Runner } from '../../runner/runner.ts'
import { checkNetwork } from './check-network.ts'
import { containerOrder, execInApp, firstProcess, runOnItsOwn } from './commands.ts'
import { createContainerSpec, runnerName, settingsOf } from './container-spec.ts'
import { checkContainers, describeIsolation } from './doctor.ts'
import { runContainerHook, runContainerSnapshot } from './hooks.ts'
import { buildLayer, collectLayers } from './layers.ts'
import { runContainerShadow } from './shadow.ts'
import { containerRequirements, containerSuspects } from './suspects.ts'
import { checkContainer, checkIsolation } from './check-container.ts'
import { volumesFolder } from '../../../container/job.ts'

/** Container images, which run under runc. */
export const containerRunner: Runner = {
  accepts: isImageRelease,
  owns: ({ runner }) => runner === runnerName,
  writesToTree: false,
  stateFolder: volumesFolder,
  createSpec: createContainerSpec,
  localSettings(spec) {
    const { argv, isolation } = settingsOf(spec)
    return [spec.overridden && argv, isolation?.hostPorts]
  },
  install: buildLayer,
  collect: collectLayers,
  requirements: containerRequirements,
  checks: {
    container: async (_subject, home) => await checkContainer(home.path),
    'container-isolation': async (subject, home) => checkIsolation(subject, home.path),
    'container-network': checkNetwork
  },
  suspects: async (app, failure) => containerSuspects(app, failure),
  doctor: checkContainers,
  program: {
    spawnOrder: async (app, order) => containerOrder(app, order),
    exec: execInApp,
    run: runOnItsOwn,
    runHook: runContainerHook,
    runSnapshotHook: runContainerSnapshot,
    runShadow: runContainerShadow,
    needsCopy: true,
    measuredPid: firstProcess,
    describeIsolation,
    restartsForParams: true,
    startFault: async () => (await missingForContainers())?.text ?? null
  }
}
