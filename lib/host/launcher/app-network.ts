/** Where an app process listens: on free loopback ports, or on fixed ports in its own namespace. */
import type { ChildProcess } from 'node:child_process'
import { noop } from '../../core/base/noop.ts'
import { NetworkNamespace } from './network-namespace.ts'
import { freePort } from './ports.ts'
import type { SpawnOrder } from './types.ts'

export interface AppNetwork {
  /** Absent for loopback. */
  readonly address: { readonly host?: string; readonly ports: Record<string, number> }
  /** A command prefix that enters the network. It needs root. */
  readonly enter: readonly string[]
  /** Makes the network last as long as the process. */
  attach(child: ChildProcess): void
  /** For a network that gets no process. */
  close(): void
}

/** The errno of a start that failed because the network could not be set up. */
export const noNetworkErrno = 'ENONET'
/** Lets the connections of a process that has exited close in order. */
const lingerMs = 1_000

/** Resolves with an errno on failure, and writes the cause to the app's `output`. */
export async function openAppNetwork(
  { ports: names, containerPorts, container, signal }: SpawnOrder,
  output: (bytes: Uint8Array) => void
): Promise<AppNetwork | string> {
  if (containerPorts === undefined) {
    const ports: Record<string, number> = {}
    for (const name of names) ports[name] = await freePort(Object.values(ports))
    return { address: { ports }, enter: [], attach: noop, close: noop }
  }
  const report = (text: string): void => output(Buffer.from(`ota-node: ${text}\n`))
  const namespace = await NetworkNamespace.create(container?.isolation)
  if (typeof namespace === 'string') {
    report(`cannot set up the container's network: ${namespace}`)
    return noNetworkErrno
  }
  await namespace.watch(report)
  // In case spawning throws.
  const unused = setTimeout(() => namespace.close(), lingerMs * 60).unref()
  return {
    address: { host: namespace.host, ports: containerPorts },
    enter: namespace.enter,
    attach(child) {
      clearTimeout(unused)
      const close = (): void => void setTimeout(() => namespace.close(), lingerMs).unref()
      child.once('exit', close).once('error', close)
      // A restart gives it a new network.
      void namespace.ended.then((why) => {
        if (child.kill(signal)) report(`stopping the container, whose network failed: ${why}`)
      })
    },
    close: () => namespace.close()
  }
}
