/**
 * The number of packets dropped for lack of a route, from the text of `/proc/net/snmp` and
 * `/proc/net/snmp6`. Null if the kernel does not report it.
 */
export function countUnroutedPackets(snmp: string, snmp6: string): number | null {
  const [names = '', values = ''] = snmp.split('\n').filter((line) => line.startsWith('Ip: '))
  const column = names.split(' ').indexOf('OutNoRoutes')
  const v4 = Number(values.split(' ')[column])
  if (column < 0 || !Number.isSafeInteger(v4)) return null
  return v4 + Number(/^Ip6OutNoRoutes\s+(\d+)/m.exec(snmp6)?.[1] ?? 0)
}
