/** Loopback, and the inactive tunnel devices that some kernels create in every namespace. */
const builtIn = /^(?:lo|(?:tunl|sit|gre|gretap|erspan|ip_vti|ip6_vti|ip6tnl|ip6gre)0)$/

/** Whether `devices`, the text of `/proc/net/dev`, lists no interface that leads elsewhere. */
export function isIsolated(devices: string): boolean {
  const names = [...devices.matchAll(/^ *(\S+):/gm)].map(([, name = '']) => name)
  return names.includes('lo') && names.every((name) => builtIn.test(name))
}
