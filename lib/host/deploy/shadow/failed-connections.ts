import { readProc } from '../../system/proc.ts'

/** Failed TCP connection attempts in this network namespace; 0 if the kernel does not say. */
export function failedConnections(): number {
  const [names = [], values = []] = readProc('net/snmp')
    .split('\n')
    .filter((line) => line.startsWith('Tcp:'))
    .map((line) => line.split(' '))
  return Number(values[names.indexOf('AttemptFails')] ?? 0)
}
