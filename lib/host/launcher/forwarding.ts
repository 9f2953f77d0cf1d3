/**
 * Lets the kernel forward and masquerade the outbound traffic of containers, as Docker does. That is
 * faster than slirp4netns and passes TCP keepalives on, but depends on the host's firewall.
 */
import { containerSubnet } from '../../core/base/container-addresses.ts'
import { systemPath } from '../sandbox/jail/system-mounts.ts'
import { runBounded } from '../system/run-bounded.ts'

/**
 * No iptables rule overrides a chain of another nftables table, such as firewalld's. A host that did
 * not forward must not become a router for others, but the ports that podman publishes must work.
 */
const script = `
set -eu
nft list chains 2>/dev/null | awk '$1 == "table" { table = $2 " " $3 }
  / hook forward / && table !~ /^(ip6 |bridge |ip (filter|mangle|security)$)/ { exit 1 }'
rule() { iptables -w -C "$@" 2>/dev/null || { [ "$0" = enable ] && iptables -w -I "$@"; }; }
rule FORWARD -o upswell+ -m conntrack ! --ctstate RELATED,ESTABLISHED -j DROP
rule FORWARD -o upswell+ -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
rule FORWARD -i upswell+ ! -o upswell+ -s ${containerSubnet} -j ACCEPT
rule POSTROUTING -t nat ! -o upswell+ -s ${containerSubnet} -j MASQUERADE
if grep -qx 0 /proc/sys/net/ipv4/ip_forward; then
  [ "$0" = enable ]
  iptables -w -A FORWARD -m conntrack --ctstate DNAT -j ACCEPT
  iptables -w -P FORWARD DROP
  echo 1 > /proc/sys/net/ipv4/ip_forward
fi
`

/** Whether the host forwards. `enable` first adds what is missing, and `check` changes nothing. */
export async function forwarding(action: 'enable' | 'check'): Promise<boolean> {
  return await succeeds(['sh', '-c', script, action])
}

export async function succeeds(argv: readonly string[]): Promise<boolean> {
  const { end } = await runBounded(argv, { cwd: '/', env: { PATH: systemPath }, timeMs: 20_000 })
  return end.exit === 0
}
