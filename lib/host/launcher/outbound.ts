/** Looks after a container's outbound connections for as long as its network lasts. */
import { setTimeout as sleep } from 'node:timers/promises'
import { readChildren } from '../system/proc.ts'
import { GatewayFirewall, readHostFirewall } from './gateway-firewall.ts'

export interface WatchedNetwork {
  /** The shell in the container's namespace. Its child is slirp4netns, or the gateway's shell. */
  readonly pid: number
  readonly hasGateway: boolean
  readonly everyMs: number
  readonly isOpen: () => boolean
  /** Takes a line for the app's log. */
  readonly report: (text: string) => void
}

/** Resolves once the host's forward rules apply to the container. */
export async function watchOutbound(network: WatchedNetwork): Promise<void> {
  const { pid, hasGateway, everyMs, isOpen, report } = network
  const [child] = readChildren(pid)
  if (child === undefined) return
  const [slirp] = hasGateway ? readChildren(child) : [child]
  const gateway = hasGateway ? new GatewayFirewall(child, report) : null
  const updateRules = async (): Promise<void> => {
    const firewall = gateway && (await readHostFirewall())
    if (firewall === null || !isOpen()) return
    await gateway?.update(firewall)
  }
  let sockets: ReadonlySet<string> = new Set()
  const updateSockets = async (): Promise<void> => {
    // Loaded this late, so that a short command does without its native addon.
    const { keepAlive } = await import('./keepalive.ts')
    if (slirp !== undefined && isOpen()) sockets = await keepAlive(slirp, sockets)
  }
  const repeat = async (step: () => Promise<void>, purpose: string): Promise<void> => {
    try {
      while (await sleep(everyMs, true, { ref: false }).then(isOpen)) await step()
    } catch (error) {
      report(`cannot ${purpose}: ${error instanceof Error ? error.message : String(error)}`)
    }
  }
  await updateRules()
  void repeat(updateRules, "follow the host's firewall")
  void repeat(updateSockets, "set TCP keepalive on the container's connections")
}
