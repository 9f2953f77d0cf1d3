/** Undoes what Upswell 0.10.0 set so that the kernel forwarded the traffic of containers. */
import { containerLink, containerSubnet } from '../../core/base/container-addresses.ts'
import { listPids, readProc } from '../system/proc.ts'
import { forwardChains, iptablesTarget } from './forward-rules.ts'
import { runTool, type HostFirewall } from './gateway-firewall.ts'

const filterRules = [
  '-o upswell+ -m conntrack ! --ctstate RELATED,ESTABLISHED -j DROP',
  '-o upswell+ -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT',
  `-s ${containerSubnet} -i upswell+ ! -o upswell+ -j ACCEPT`
]
const natRule = `POSTROUTING -s ${containerSubnet} ! -o upswell+ -j MASQUERADE`
/** It added this rule, and set the policy to `DROP`, only when it turned forwarding on. */
const dnatRule = '-m conntrack --ctstate DNAT -j ACCEPT'

/** Linux resets `accept_redirects` whenever `ip_forward` changes. */
const turnOff = `cd /proc/sys/net/ipv4
redirects=$(cat conf/all/accept_redirects)
echo 0 > ip_forward
echo $redirects > conf/all/accept_redirects`

/**
 * Does nothing while a container of an older launcher depends on the rules. The policy stays `DROP`,
 * since the earlier one is unknown.
 */
export async function undoForwarding({ iptables, legacy, nft }: HostFirewall): Promise<void> {
  if (iptables === null || legacy === null || nft === null) return
  const hasDnat = / -j DNAT |\bdnat (?:\w+ )*?to /.test(iptables + legacy + nft)
  const commands = [
    ...undoCommands('iptables-nft', iptables, hasDnat),
    ...undoCommands('iptables-legacy', legacy, hasDnat)
  ]
  if (commands.length === 0 || listPids().some(routesThroughHost)) return
  await runTool(['sh', '-ec', commands.join('\n')], '')
}

function undoCommands(program: string, saved: string, hasDnat: boolean): readonly string[] {
  const rules = forwardChains(saved).get('FORWARD') ?? []
  const own = rules.filter((rule) => filterRules.includes(rule))
  const remove = (rule: string): string => `${program} -w -D FORWARD ${rule}`
  const turnsOff =
    own.length > 0 && rules.includes(dnatRule) && !hasDnat && forwardsNothingElse(saved)
  return [
    ...(turnsOff ? [turnOff, remove(dnatRule)] : []),
    ...own.map(remove),
    ...(saved.includes(`\n-A ${natRule}\n`) ? [`${program} -w -t nat -D ${natRule}`] : [])
  ]
}

const opens = (rule: string): boolean =>
  iptablesTarget(rule) === 'ACCEPT' &&
  ![...filterRules, dnatRule].includes(rule) &&
  // ufw always has these.
  !/^(?:-m conntrack --ctstate RELATED,ESTABLISHED -j|-p icmp) /.test(rule)

/** Docker, a VPN or the operator may have come to rely on forwarding since. */
function forwardsNothingElse(saved: string): boolean {
  return (
    /^\*filter\n(?::.*\n)*:FORWARD DROP /m.test(saved) &&
    ![...forwardChains(saved).values()].flat().some(opens)
  )
}

function routesThroughHost(pid: number): boolean {
  return readProc(`${pid}/net/route`).includes(`\n${containerLink}\t00000000\t`)
}

/**
 * A launcher of 0.10.0 that outlives a package upgrade loads this file when it starts a container,
 * and asks whether the host forwards.
 */
export async function forwarding(): Promise<boolean> {
  return false
}
