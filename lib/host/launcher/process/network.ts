/** Where an app process listens: on free loopback ports, or on fixed ports in a network namespace of its own. */
import { spawn, type ChildProcess } from 'node:child_process'
import { randomInt } from 'node:crypto'
import {
  containerLink,
  gatewayLinks,
  hostAddress,
  nameServerAddress,
  outboundSubnet,
  proxyAddress
} from '../../../core/base/container-addresses.ts'
import { noop } from '../../../core/base/noop.ts'
import type { Isolation } from '../../../core/records/image/isolation.ts'
import { systemPath } from '../../sandbox/jail/system-mounts.ts'
import { signalGroup } from '../../system/deliver-signal.ts'
import { freePort } from '../sockets/ports.ts'
import type { SpawnOrder } from '../types.ts'

// A network namespace for one container. Proxies and probes reach it over a veth pair. Its own
// connections leave through slirp4netns, as those of a program on the host. So they need no rule or
// setting of the host's, outlast a reload of its firewall, and suit the MTU of any link.

/** Containers have addresses in 169.254.64.0/18. Link-local ones cannot hide a remote host, and clouds use others. */
const addressCount = 64 * 256
const addressTakenCode = 98
/** How many random addresses are tried before the start fails. */
const attemptsMax = 5
/** A network that is not ready after this time fails the start. */
const setupMs = 30_000
/** How often the host's firewall and the container's connections are checked. */
const watchMs = 10_000
const [gatewayAddress, outboundAddress] = [100, 101].map((last) =>
  hostAddress.replace(/\d+$/, `${last}`)
)

const { inner, outer } = gatewayLinks

const slirp = (
  link: string
): string => `$host slirp4netns --configure --cidr=${outboundSubnet} --mtu=65520 --enable-sandbox \\
  --enable-seccomp --exit-fd=3 --ready-fd=4 $$ ${link} 3<&0 4>&1 >/dev/null`

/**
 * Runs in a namespace between an isolated container and slirp4netns, and passes on only the named
 * ports of the host's loopback interface. It also holds the forward rules copied from the host. Raw
 * sockets could evade a filter inside the container.
 */
const gatewayScript = `
set -eu
container=$1 host=$2
shift 2
ip tuntap add ${outer} mode tap
# Linux reports the carrier at once only if both ends differ in their index.
ip link add ${inner} index 9 mtu 65520 type veth peer name eth0 mtu 65520 netns "$container"
cd /proc/sys/net/ipv4
echo 1 | tee ip_forward conf/${outer}/proxy_arp >/dev/null
echo 0 | tee icmp_ratelimit neigh/${outer}/proxy_delay >/dev/null
ip -batch - <<END
address add ${gatewayAddress} peer ${outboundAddress} dev ${inner}
link set ${inner} up
rule add iif ${inner} to ${outboundSubnet} prohibit priority 2
rule add to ${nameServerAddress} dport 53 lookup main priority 1
$(for port; do echo rule add to ${hostAddress} ipproto 6 dport $port lookup main priority 1; done)
END
nsenter --net=/proc/$container/ns/net ip -batch - <<END
link set lo up
address add ${outboundAddress} peer ${gatewayAddress} dev eth0
link set eth0 up
route add ${outboundSubnet} via ${gatewayAddress}
route add default via ${gatewayAddress}
END
${slirp(outer)}
exit
`

/**
 * Runs in the new namespace. The name of the link reserves its address. slirp4netns writes to
 * stdout once it is ready, and exits when stdin closes, so nothing outlives the launcher.
 */
const script = `
set -eu
# Log rotation sends this signal to every process of the service. slirp4netns inherits the setting.
trap '' USR1
link=$1 address=$2 host="nsenter --net=/proc/$3/ns/net"
ip link add ${containerLink} type veth peer name "$link" netns "$3" ||
  { ! $host ip link show "$link" >/dev/null 2>&1 || exit ${addressTakenCode}; exit 1; }
trap 'ip link delete ${containerLink}' EXIT
echo 0 > /proc/sys/net/ipv4/ip_unprivileged_port_start
echo 0 2147483647 > /proc/sys/net/ipv4/ping_group_range || :
# The link carries only the host's own traffic, even if the host is a router or obeys IPv6 routers.
echo 0 > /proc/sys/net/ipv4/conf/all/rp_filter
echo 1 > /proc/sys/net/ipv4/conf/${containerLink}/rp_filter
$host sh -c "echo 0 > /proc/sys/net/ipv4/conf/$link/forwarding
  [ ! -d /proc/sys/net/ipv6/conf/$link ] || echo 1 > /proc/sys/net/ipv6/conf/$link/disable_ipv6"
ip -batch - <<END
address add $address peer ${proxyAddress} dev ${containerLink} scope link
link set ${containerLink} up
END
$host ip -batch - <<END
address add ${proxyAddress} peer $address dev $link scope link
link set $link up
END
# The sandbox of slirp4netns shows only these two folders.
case $(realpath -m /etc/resolv.conf) in /etc/* | /run/*) ;; *)
  servers=$(cat /etc/resolv.conf || :)
  mount -n -t tmpfs upswell /etc
  echo "$servers" > /etc/resolv.conf
esac
if [ -n "$4" ]; then unshare --net sh -c "$4" sh $$ "$host" $5; else ${slirp('eth0')}; fi
`

type Isolated = Pick<Isolation, 'hostPorts'>

export class NetworkNamespace {
  /** The container's address, as the host reaches it. */
  readonly host: string
  /** Resolves with the last error message once the network is gone. */
  readonly ended: Promise<string>
  readonly #holder: ChildProcess
  readonly #hasGateway: boolean

  private constructor(index: number, isolation: Isolated | undefined) {
    this.host = `169.254.${64 + (index >> 8)}.${index & 0xff}`
    // Where /tmp is a shared mount, as under systemd, slirp4netns would mount over the host's.
    const namespaces = ['--net', '--mount', '--propagation', 'slave']
    const args = [
      ...namespaces,
      'sh',
      '-c',
      script,
      'sh',
      `upswell${index}`,
      this.host,
      `${process.pid}`,
      ...(isolation ? [gatewayScript, isolation.hostPorts.join(' ')] : [''])
    ]
    const holder: ChildProcess = spawn('unshare', args, {
      detached: true,
      env: { PATH: systemPath }
    })
    this.#holder = holder
    this.#hasGateway = isolation !== undefined
    let errors = ''
    // For lack of descriptors, `spawn` can return a child without streams, which then emits an error.
    holder.stderr?.setEncoding('utf8').on('data', (text: string) => {
      errors = (errors + text).slice(-1_024)
    })
    // Node then closes stdin, which ends slirp4netns if only the shell was killed.
    this.ended = new Promise((resolve) => {
      holder.once('error', (error) => resolve(error.message))
      holder.once('close', () => resolve(summarize(errors)))
    })
  }

  /** Resolves with the reason if the host cannot provide one. */
  static async create(
    isolation?: Isolated,
    pick = (): number => randomInt(addressCount)
  ): Promise<NetworkNamespace | string> {
    for (let attempt = 1; ; attempt++) {
      const namespace = new NetworkNamespace(pick(), isolation)
      const failure = await namespace.#setupFailure()
      if (failure === null) return namespace
      if (namespace.#holder.exitCode !== addressTakenCode || attempt === attemptsMax) return failure
    }
  }

  /** A command prefix that enters the namespace. */
  get enter(): readonly string[] {
    return ['nsenter', `--net=/proc/${this.#holder.pid}/ns/net`, '--']
  }

  /** Call before the container starts; see `watchOutbound`. */
  async watch(report: (text: string) => void, everyMs = watchMs): Promise<void> {
    const { watchOutbound } = await import('../outbound.ts')
    const { pid } = this.#holder
    if (pid === undefined) return
    await watchOutbound({
      pid,
      hasGateway: this.#hasGateway,
      everyMs,
      isOpen: () => this.#isOpen,
      report
    })
  }

  get #isOpen(): boolean {
    return this.#holder.exitCode === null && this.#holder.signalCode === null
  }

  /** The kernel removes the link once the last process has left and its data is delivered. */
  close(): void {
    const { pid } = this.#holder
    if (pid !== undefined && this.#isOpen) signalGroup(pid, 'SIGKILL')
  }

  async #setupFailure(): Promise<string | null> {
    const timer = setTimeout(() => this.close(), setupMs)
    const ready = new Promise<null>((resolve) => {
      this.#holder.stdout?.on('data', () => resolve(null))
    })
    return await Promise.race([ready, this.ended]).finally(() => clearTimeout(timer))
  }
}

function summarize(errors: string): string {
  const lines = errors.split('\n').filter((line) => line !== '' && !line.startsWith('WARNING'))
  return lines.length === 0 ? 'slirp4netns exited' : lines.slice(0, 3).join('; ')
}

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
