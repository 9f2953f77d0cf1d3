import { OtaError } from '../../../base/errors.ts'
import { missingForContainers } from '../../../host/container/check.ts'
import { isImageRelease } from '../../../records/ota-json/image-section.ts'
import type { Runner } from '../../runner/runner.ts'
import { skippedShadow } from '../../shadow/jail-run.ts'
import { containerOrder, execInApp, firstProcess, runOnItsOwn } from './commands.ts'
import { createContainerSpec, runnerName } from './container-spec.ts'
import { checkContainers } from './doctor.ts'
import { buildLayer, collectLayers } from './layers.ts'
import { containerRequirements, containerSuspects } from './suspects.ts'
import { checkContainer } from './check-container.ts'
import { volumesFolder } from '../../../host/container/job.ts'

/** Container images, which run under runc. */
export const containerRunner: Runner = {
  accepts: isImageRelease,
  owns: ({ runner }) => runner === runnerName,
  writesToTree: false,
  stateFolder: volumesFolder,
  createSpec: createContainerSpec,
  install: buildLayer,
  collect: collectLayers,
  requirements: () => containerRequirements,
  checks: { container: async (_subject, home) => await checkContainer(home.path) },
  suspects: async (app, failure) => containerSuspects(app, failure),
  doctor: checkContainers,
  program: {
    spawnOrder: async (app, order) => containerOrder(app, order),
    exec: execInApp,
    run: runOnItsOwn,
    runHook: async () => {
      throw new OtaError('UNSUPPORTED', 'the state hooks of an image cannot run on this node')
    },
    runShadow: async () => skippedShadow('images have no shadow'),
    measuredPid: firstProcess,
    restartsForParams: true,
    startFault: async () => (await missingForContainers())?.text ?? null
  }
}
