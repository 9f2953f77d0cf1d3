/**
 * Selects the host's forward rules that apply to an isolated container, whose traffic the host does
 * not forward. They are the denials that name a destination address, with the jumps and exceptions
 * that lead to them. A policy or general denial is left out: it keeps the host from being a router.
 */
import { gatewayLinks, outboundSubnet } from '../../core/base/addresses.ts'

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
export function selectIptablesRules(saved: string): ForwardRules {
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
export function selectNftRules(listed: string, hasIptables: boolean): ForwardRules {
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
