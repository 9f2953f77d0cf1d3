import { readFileSync } from 'node:fs'

/** Failed TCP connection attempts in this network namespace; 0 if the kernel does not say. */
export function failedConnections(): number {
  try {
    const [names = [], values = []] = readFileSync('/proc/net/snmp', 'latin1')
      .split('\n')
      .filter((line) => line.startsWith('Tcp:'))
      .map((line) => line.split(' '))
    return Number(values[names.indexOf('AttemptFails')] ?? 0)
  } catch {
    return 0
  }
}
