import { runLauncher } from '../../../lib/host/launcher/run.ts'

// Like `ota-node run`, with a short restart backoff for crash tests. Arguments: HOME DAEMON...
const [home = '', ...daemon] = process.argv.slice(2)
const backoff = { leastMs: 100, mostMs: 200 }
process.exitCode = await runLauncher({ home, daemon, backoff }, () => undefined)
