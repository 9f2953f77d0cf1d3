/**
 * The fixed addresses of the test internet. They are in 11.0.0.0/8, because hyperdht treats the
 * documentation ranges as private. Use them only in namespaces without a route out.
 */
export const dhtHosts = Array.from({ length: 20 }, (_, index) => `11.1.${index + 1}.2`)
export const dhtPort = 49_737
export const proxy = { host: '11.1.0.2', port: 3_128 }
export const hub = { prefix: '11.2.0', ipv4: '11.2.0.2', ipv6Prefix: '2001:db8:2:', port: 443 }
