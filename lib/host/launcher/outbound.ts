/**
 * Applies the host's firewall and TCP keepalive to a container's outbound connections. A running
 * launcher loads this file and `keepalive.ts` late, so their paths must not change.
 */
import { spawn } from 'node:child_process'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { gatewayLinks, outboundSubnet } from '../../core/base/container-addresses.ts'
import { noop } from '../../core/base/noop.ts'
import { findProgram, systemPath } from '../sandbox/jail/system-mounts.ts'
import { readChildren } from '../system/proc.ts'

// Selects the host's forward rules that apply to an isolated container, whose traffic the host does
// not forward. They are the denials that name a destination address, with the jumps and exceptions
// that lead to them. A policy or general denial is left out: it keeps the host from being a router.

/** The rules of each chain of a table, without the chain's name. */
export type Chains = ReadonlyMap<string, readonly string[]>

export interface ForwardRules {
  /** As the firewall lists them. Without any, `text` only removes earlier rules. */
  readonly denials: readonly string[]
  /** For `iptables-restore` or `nft -f` in the container's gateway. */
  readonly text: string
}

/** Comments and log prefixes can contain any word. */
const unquoted = (rule: string): string => rule.replaceAll(/"(?:\\.|[^"\\])*"/g, '""')

/** The chains that a packet can reach from `entries`. */
function reachable(
  chains: Chains,
  entries: readonly string[],
  targets: (rule: string) => readonly string[]
): Chains {
  const found = new Map(entries.map((name) => [name, chains.get(name) ?? []]))
  for (const rules of found.values()) {
    for (const name of rules.flatMap(targets)) {
      const next = chains.get(name)
      if (next !== undefined) found.set(name, next)
    }
  }
  return found
}

function iptablesTarget(rule: string): string {
  return /(?:^| )-[jg] (\S+)/.exec(unquoted(rule))?.[1] ?? ''
}

/** `FORWARD` and the chains that it leads to, from the output of `iptables-save`. */
function forwardChains(saved: string): Chains {
  const table = /^\*filter$.*?^COMMIT$/ms.exec(saved)?.[0] ?? ''
  const chains = new Map<string, string[]>()
  for (const [, name = ''] of table.matchAll(/^:(\S+)/gm)) chains.set(name, [])
  for (const [, name = '', rule = ''] of table.matchAll(/^-A (\S+) (.*)/gm)) {
    chains.get(name)?.push(rule)
  }
  return reachable(chains, ['FORWARD'], (rule) => [iptablesTarget(rule)])
}

const denies = (rule: string): boolean => ['DROP', 'REJECT'].includes(iptablesTarget(rule))

/** `saved` is the output of `iptables-save`. */
function selectIptablesRules(saved: string): ForwardRules {
  const chains = forwardChains(saved)
  const applies = (rule: string): boolean => {
    const [words, target] = [` ${unquoted(rule)}`, iptablesTarget(rule)]
    // These refer to objects of the host's namespace.
    if (/ -m (?:set|nfacct|bpf|physdev) /.test(words)) return false
    if (denies(rule)) return /(?<!!) (?:-d|--dst-range) /.test(words)
    return ['ACCEPT', 'RETURN'].includes(target) || chains.has(target)
  }
  const rules = [...chains].flatMap(([name, all]) =>
    all.filter(applies).map((rule) => `-A ${name} ${rule}`)
  )
  const denials = rules.filter(denies)
  const lines = [
    ...[...chains.keys()].map((name) => `:${name} ${name === 'FORWARD' ? 'ACCEPT' : '-'} [0:0]`),
    `-A FORWARD ! -i ${gatewayLinks.inner} -j ACCEPT`,
    `-A FORWARD -d ${outboundSubnet} -j ACCEPT`,
    // An open connection would hang if its packets were dropped.
    '-A FORWARD -p tcp -m tcp --tcp-flags SYN NONE -j ACCEPT',
    ...rules
  ]
  return { denials, text: ['*filter', ...(denials.length > 0 ? lines : []), 'COMMIT\n'].join('\n') }
}

const nftJump = /\b(jump|goto) ([^\s,]+)/g
const nftHook = /^type filter hook forward (priority [^;]+);/
const nftDenies = (rule: string): boolean => /(?:^| )(?:drop|reject)\b/.test(unquoted(rule))

/**
 * `listed` is the output of `nft --stateless --terse list ruleset`. With `hasIptables`, the chain
 * `FORWARD` of iptables is left to `selectIptablesRules`.
 */
function selectNftRules(listed: string, hasIptables: boolean): ForwardRules {
  const denials: string[] = []
  const lines: string[] = []
  const tables = [...listed.matchAll(/^table (ip|inet) \S+ \{.*?^\}/gms)]
  for (const [index, [table, family]] of tables.entries()) {
    const chains = nftChains(table)
    if (hasIptables && family === 'ip') chains.delete('FORWARD')
    const entries = [...chains.keys()].filter((name) => nftPriority(chains.get(name)) !== undefined)
    const targets = (rule: string): readonly string[] =>
      [...unquoted(rule).matchAll(nftJump)].map(([, , name = '']) => name)
    for (const [name, all] of reachable(chains, entries, targets)) {
      const rules = all.flatMap(nftRule)
      denials.push(...rules.filter(nftDenies))
      lines.push(
        `chain t${index}_${name} {`,
        ...nftOpening(nftPriority(all)),
        ...rules.map((rule) => rule.replaceAll(nftJump, `$1 t${index}_$2`)),
        '}'
      )
    }
  }
  const table = denials.length > 0 ? ['table inet host {', ...lines, '}'] : []
  return { denials, text: ['table inet host', 'delete table inet host', ...table, ''].join('\n') }
}

function nftChains(table: string): Map<string, readonly string[]> {
  const chains = [...table.matchAll(/^\tchain (\S+) \{$(.*?)^\t\}/gms)]
  return new Map(chains.map(([, name = '', body = '']) => [name, body.match(/\S.*/g) ?? []]))
}

/** Undefined unless the chain has the hook `forward`. */
function nftPriority(lines: readonly string[] = []): string | undefined {
  return lines.map((line) => nftHook.exec(line)?.[1]).find((priority) => priority !== undefined)
}

function nftOpening(priority: string | undefined): readonly string[] {
  if (priority === undefined) return []
  return [
    `type filter hook forward ${priority};`,
    `iifname != "${gatewayLinks.inner}" accept`,
    `ip daddr ${outboundSubnet} accept`,
    'tcp flags & syn == 0 accept'
  ]
}

function nftRule(line: string): readonly string[] {
  const rule = line.replaceAll(/ (?:counter name|comment) "[^"]*"/g, '')
  const words = unquoted(rule)
  const hasVerdict = /(?:^| )(?:accept|drop|reject|return|jump|goto)\b/.test(words)
  // These refer to objects of the host's namespace.
  if (!hasVerdict || /^type |@| name |\b(?:[io]if|xt|helper)\b/.test(words)) return []
  if (!nftDenies(rule) || /\bip daddr (?!!=)/.test(words)) return [rule]
  return words.includes(' vmap ') ? [rule.replaceAll(': drop', ': continue')] : []
}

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
async function readHostFirewall(): Promise<HostFirewall> {
  return {
    iptables: await list('iptables-nft-save'),
    legacy: await list('iptables-legacy-save'),
    nft: await list('nft', '--stateless', '--terse', 'list', 'ruleset')
  }
}

class GatewayFirewall {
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
