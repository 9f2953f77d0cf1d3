import ipaddr from 'ipaddr.js'

/** Whether a host name or IP address, without brackets, means this machine's loopback interface. */
export function isLoopback(host: string): boolean {
  return (
    host === 'localhost' || (ipaddr.isValid(host) && ipaddr.process(host).range() === 'loopback')
  )
}
