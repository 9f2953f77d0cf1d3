/** The addresses that a container with a network of its own sees. Only /32 routes reach the host. */

/** The subnet of slirp4netns, which fixes the last part of the two addresses below. */
export const outboundSubnet = '10.213.236.0/25'
/** Leads to the host's loopback interface. */
export const hostAddress = '10.213.236.2'
/** The names that Docker and Podman give it. */
export const hostNames = ['host.docker.internal', 'host.containers.internal']
/** Forwards to the host's name server. */
export const nameServerAddress = '10.213.236.3'

/**
 * The host's end of every link to a container. It is a private address, because web frameworks
 * accept forwarding headers from those.
 */
export const proxyAddress = '10.213.236.129'
/** The name of that link in the container. */
export const containerLink = 'upswell-proxy'
/** The links of an isolated container's gateway. No rule of the host's firewall names them. */
export const gatewayLinks = { inner: 'gateway-in', outer: 'gateway-out' } as const
