/**
 * Entry point of the process that starts and watches an image's container in a shadow, a test start without a
 * network. It is process 1 of a namespace that holds the container.
 */
import { readlinkSync } from 'node:fs'
import { execInContainer } from '../../../container/command.ts'
import { containerCommand } from '../../../container/helper.ts'
import { startProcess } from '../../../launcher/process/start.ts'
import { serveObserver } from '../../shadow/app-observer.ts'
import type { ContainerShadowJob } from './shadow.ts'
import { ignoreDebugSignal } from '../../../system/debug-signal.ts'
import { unlessUnreadable } from '../../../system/files.ts'

ignoreDebugSignal()
const ownNamespace = pidNamespace('self')

serveObserver(({ container }: ContainerShadowJob) => ({
  missingProgram: () => null,
  start: ({ order, ...options }) =>
    startProcess({
      ...options,
      order: { ...order, container: { ...container.image, argv: order.argv } },
      confine: (argv, { env, descriptors }) =>
        containerCommand({ ...container, descriptors }, argv, env)
    }),
  run: async (argv, bounds) => await execInContainer(container, argv, bounds),
  // The starter and runc are outside the container's namespace.
  isApp: (pid) => ![ownNamespace, null].includes(pidNamespace(pid))
}))

/** Null if the process has exited. */
function pidNamespace(pid: number | 'self'): string | null {
  return unlessUnreadable(() => readlinkSync(`/proc/${pid}/ns/pid`))
}
