/**
 * A network namespace for one container. Proxies and probes reach it over a veth pair, and its own
 * connections leave through slirp4netns, so the host needs no forwarding and no firewall rule.
 */
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { containerLink, outboundSubnet, proxyAddress } from '../../base/container-addresses.ts'
import { systemPath } from '../sandbox/jail/system-mounts.ts'
import { signalGroup } from '../system/signal-group.ts'

/** 169.254.64.0/18. Link-local addresses cannot hide a remote host, and cloud services use others. */
const addressCount = 64 * 256
const addressTakenCode = 98
const attemptsMax = 5
const setupMs = 30_000

/**
 * Runs in the new namespace. The name of the link reserves its address. slirp4netns writes to
 * stdout once it is ready, and exits when stdin closes, so nothing outlives the launcher.
 */
const script = `
set -eu
link=$1 address=$2 host="nsenter --net=/proc/$3/ns/net"
ip link add ${containerLink} type veth peer name "$link" netns "$3" ||
  { ! $host ip link show "$link" >/dev/null 2>&1 || exit ${addressTakenCode}; exit 1; }
trap 'ip link delete ${containerLink}' EXIT
echo 0 > /proc/sys/net/ipv4/ip_unprivileged_port_start
ip -batch - <<END
address add $address peer ${proxyAddress} dev ${containerLink} scope link
link set ${containerLink} up
END
$host ip -batch - <<END
address add ${proxyAddress} peer $address dev $link scope link
link set $link up
END
$host slirp4netns --configure --cidr=${outboundSubnet} --mtu=65520 --enable-sandbox \\
  --enable-seccomp --exit-fd=3 --ready-fd=4 $$ eth0 3<&0 4>&1 >/dev/null
`

export class NetworkNamespace {
  /** The container's address, as the host reaches it. */
  readonly host: string
  /** Resolves with the last error message once the network is gone. */
  readonly ended: Promise<string>
  readonly #holder: ChildProcessWithoutNullStreams

  private constructor(index: number) {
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
      `${process.pid}`
    ]
    const holder = spawn('unshare', args, { detached: true, env: { PATH: systemPath } })
    this.#holder = holder
    let errors = ''
    holder.stderr.setEncoding('utf8').on('data', (text: string) => {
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
    pick = (): number => randomInt(addressCount)
  ): Promise<NetworkNamespace | string> {
    for (let attempt = 1; ; attempt++) {
      const namespace = new NetworkNamespace(pick())
      const failure = await namespace.#setupFailure()
      if (failure === null) return namespace
      if (namespace.#holder.exitCode !== addressTakenCode || attempt === attemptsMax) return failure
    }
  }

  /** A command prefix that enters the namespace. */
  get enter(): readonly string[] {
    return ['nsenter', `--net=/proc/${this.#holder.pid}/ns/net`, '--']
  }

  /** The kernel removes the link once the last process has left and its data is delivered. */
  close(): void {
    const { pid, exitCode, signalCode } = this.#holder
    if (pid !== undefined && exitCode === null && signalCode === null) signalGroup(pid, 'SIGKILL')
  }

  async #setupFailure(): Promise<string | null> {
    const timer = setTimeout(() => this.close(), setupMs)
    const ready = new Promise<null>((resolve) => {
      this.#holder.stdout.on('data', () => resolve(null))
    })
    return await Promise.race([ready, this.ended]).finally(() => clearTimeout(timer))
  }
}

function summarize(errors: string): string {
  const lines = errors.split('\n').filter((line) => line !== '' && !line.startsWith('WARNING'))
  return lines.length === 0 ? 'slirp4netns exited' : lines.slice(0, 3).join('; ')
}
