/** Keeps the rules of a container's gateway in step with the host's firewall. */
import { spawn } from 'node:child_process'
import { text } from 'node:stream/consumers'
import { gatewayLinks } from '../../core/base/addresses.ts'
import { noop } from '../../core/base/noop.ts'
import { findProgram, systemPath } from '../sandbox/jail/system-mounts.ts'
import { selectIptablesRules, selectNftRules, type ForwardRules } from './forward-rules.ts'

const timeoutMs = 20_000
const denialsShown = 5

/**
 * The listings of the host's three possible firewalls: empty for one that is not installed, and null
 * for one that cannot be read.
 */
export interface HostFirewall {
  readonly iptables: string | null
  readonly legacy: string | null
  readonly nft: string | null
}

async function list(program: string, ...args: readonly string[]): Promise<string | null> {
  if ((await findProgram(program, systemPath)) === null) return ''
  const { output, error } = await runTool([program, ...args], '')
  // The kernel may lack that firewall.
  return error === null ? output : /not supported/.test(error) ? '' : null
}

/** Changes nothing on the host. */
export async function readHostFirewall(): Promise<HostFirewall> {
  return {
    iptables: await list('iptables-nft-save'),
    legacy: await list('iptables-legacy-save'),
    nft: await list('nft', '--stateless', '--terse', 'list', 'ruleset')
  }
}

export class GatewayFirewall {
  readonly #pid: number
  readonly #report: (text: string) => void
  /** What each command was last given. */
  readonly #loaded = new Map<string, string>()
  #wasUnreadable = false

  /** `pid` is a process in the gateway's namespace. */
  constructor(pid: number, report: (text: string) => void) {
    this.#pid = pid
    this.#report = report
  }

  async update({ iptables, legacy, nft }: HostFirewall): Promise<void> {
    const hasIptables = iptables?.includes('\n:FORWARD ') !== false
    await this.#load('iptables-nft-restore', iptables, selectIptablesRules)
    await this.#load('iptables-legacy-restore -w', legacy, selectIptablesRules)
    await this.#load('nft -f -', nft, (listed) => selectNftRules(listed, hasIptables))
  }

  async #load(
    command: string,
    listing: string | null,
    select: (listing: string) => ForwardRules
  ): Promise<void> {
    if (listing === null) return this.#reportUnreadable()
    const { denials, text: rules } = select(listing)
    const loaded = this.#loaded.get(command)
    if (loaded === rules || (loaded === undefined && denials.length === 0)) return
    this.#loaded.set(command, rules)
    // Should the PID have been reused, this must not replace the rules of the host.
    const script = `ip link show ${gatewayLinks.inner} >/dev/null && exec ${command}`
    const enter = ['nsenter', `--net=/proc/${this.#pid}/ns/net`]
    const { error } = await runTool([...enter, 'sh', '-c', script], rules)
    if (error !== null) {
      this.#report(`cannot apply the host's forward rules to the container: ${error}`)
    } else if (denials.length > 0) {
      const more = denials.length > denialsShown ? [`${denials.length - denialsShown} more`] : []
      const shown = [...denials.slice(0, denialsShown), ...more].join('; ')
      this.#report(`the container is subject to the host's forward rules: ${shown}`)
    }
  }

  #reportUnreadable(): void {
    if (this.#wasUnreadable) return
    this.#wasUnreadable = true
    this.#report(
      "cannot list the host's firewall, so its forward rules may not apply to the container"
    )
  }
}

/** `error` is null on success, and otherwise the first line of the complaint. */
async function runTool(
  [program = '', ...args]: readonly string[],
  input: string
): Promise<{ readonly output: string; readonly error: string | null }> {
  // `nft` reads only from a pipe or a file, and the input of `spawn` is a socket.
  const argv =
    input === '' ? [program, ...args] : ['sh', '-c', 'cat | "$@"', 'sh', program, ...args]
  const child = spawn('env', argv, { env: { PATH: systemPath }, timeout: timeoutMs })
  const code = new Promise((resolve) => child.once('error', resolve).once('close', resolve))
  if (child.pid === undefined) return { output: '', error: String(await code) }
  child.stdin.on('error', noop).end(input)
  const [output, errors] = await Promise.all([text(child.stdout), text(child.stderr)])
  return { output, error: (await code) === 0 ? null : (errors.split('\n', 1)[0] ?? '') }
}
