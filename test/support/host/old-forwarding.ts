/** What a node of 0.10.0 ran before it started an isolated container. Only for a test's namespace. */
export const oldForwarding = `
iptables -I FORWARD -o upswell+ -m conntrack ! --ctstate RELATED,ESTABLISHED -j DROP
iptables -I FORWARD -o upswell+ -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
iptables -I FORWARD -i upswell+ ! -o upswell+ -s 169.254.64.0/18 -j ACCEPT
iptables -I POSTROUTING -t nat ! -o upswell+ -s 169.254.64.0/18 -j MASQUERADE
if grep -qx 0 /proc/sys/net/ipv4/ip_forward; then
  iptables -A FORWARD -m conntrack --ctstate DNAT -j ACCEPT
  iptables -P FORWARD DROP
  echo 1 > /proc/sys/net/ipv4/ip_forward
fi`
