/** Builds an isolated network of Linux namespaces. */
import { isInstalled } from '../../support/programs.ts'
import { run, CommandFailed } from '../delta/run-command.ts'

/** A simulated host with a capped uplink. */
export interface NamespaceHost {
  readonly namespace: string
  readonly address: string
}

export interface Net {
  /** Hosts the DHT or tracker; its uplink is not capped. */
  readonly hub: NamespaceHost
  readonly places: readonly NamespaceHost[]
  readonly delayed: boolean
  /** Bytes sent by a host, including headers. */
  sent(host: NamespaceHost): Promise<number>
  close(): Promise<void>
}

/**
 * Reserved for benchmarks (RFC 2544), and not a private range. Each host gets its own /24 because
 * nodes limit peers per range.
 */
const subnet = '198.18'
/** Token bucket size and queue limit. */
const burst = ['burst', '32kb', 'latency', '200ms']
const delayMs = 10

/** Returns the reason namespaces are unavailable, or null. */
export async function checkNamespaceSupport(): Promise<string | null> {
  if (process.platform !== 'linux') return 'network namespaces need Linux'
  if (process.getuid?.() !== 0) return 'network namespaces need root'
  for (const tool of ['ip', 'tc']) if (!isInstalled(tool)) return `${tool} is not installed`
  const net = await makeNet(1, 10).catch((error: unknown) => error)
  if (net instanceof CommandFailed) return `no capped namespace can be made here: ${net.message}`
  if (net instanceof Error) throw net
  await (net as Net).close()
  return null
}

/** One bridge in its own namespace, and `count` others on it; nothing of the host is touched. */
export async function makeNet(count: number, uplinkMbit: number): Promise<Net> {
  const prefix = `upsw${process.pid}`
  const hub = { namespace: `${prefix}h`, address: `${subnet}.0.1` }
  const places = Array.from({ length: count }, (_, i) => ({
    namespace: `${prefix}n${i}`,
    address: `${subnet}.${1 + i}.1`
  }))
  const close = async (): Promise<void> => {
    for (const { namespace } of [...places, hub]) await run('ip', ['netns', 'del', namespace])
  }
  const created: string[] = []
  try {
    await addNamespace(hub.namespace, created)
    await ip(hub, 'link add br0 type bridge')
    await ip(hub, `addr add ${hub.address}/16 dev br0`)
    await ip(hub, 'link set br0 up')
    let delayed = true
    for (const [i, host] of places.entries()) {
      await addNamespace(host.namespace, created)
      await ip(hub, `link add v${i} type veth peer name eth0 netns ${host.namespace}`)
      await ip(hub, `link set v${i} master br0 up`)
      await ip(host, `addr add ${host.address}/16 dev eth0`)
      await ip(host, 'link set eth0 up')
      delayed = (await cap(host, uplinkMbit)) && delayed
    }
    return { hub, places, delayed, sent: sentBy, close }
  } catch (error) {
    for (const namespace of created) await run('ip', ['netns', 'del', namespace])
    throw error
  }
}

async function addNamespace(namespace: string, created: string[]): Promise<void> {
  await run('ip', ['netns', 'add', namespace])
  created.push(namespace)
  await run('ip', ['-n', namespace, 'link', 'set', 'lo', 'up'])
}

async function ip({ namespace }: NamespaceHost, command: string): Promise<string> {
  return await run('ip', ['-n', namespace, ...command.split(' ')])
}

/** Caps the uplink and adds latency. Returns false if the kernel lacks netem. */
async function cap({ namespace }: NamespaceHost, uplinkMbit: number): Promise<boolean> {
  const add = ['-n', namespace, 'qdisc', 'add', 'dev', 'eth0']
  const rate = ['tbf', 'rate', `${uplinkMbit}mbit`, ...burst]
  await run('tc', [...add, 'root', 'handle', '1:', ...rate])
  try {
    await run('tc', [...add, 'parent', '1:1', 'netem', 'delay', `${delayMs}ms`])
    return true
  } catch (error) {
    if (error instanceof CommandFailed) return false
    throw error
  }
}

async function sentBy(host: NamespaceHost): Promise<number> {
  const text = await ip(host, '-s -j link show eth0')
  const [found] = JSON.parse(text) as { readonly stats64: { readonly tx: { bytes: number } } }[]
  return found?.stats64.tx.bytes ?? 0
}
