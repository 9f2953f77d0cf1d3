import createTestnet from '@hyperswarm/testnet'

/** Runs the benchmark's private DHT: `node bootstrap-node.js ADDRESS PORT`. */
const [host = '', port = ''] = process.argv.slice(2)
await createTestnet(4, { host, port: Number(port) })
process.stdout.write(`${JSON.stringify({ open: true })}\n`)
