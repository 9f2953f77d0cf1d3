import { runLauncher } from '../../../lib/host/launcher/run.ts'

// Runs a launcher as a separate process for tests. Arguments: `HOME DAEMON...`.
const [home = '', ...daemon] = process.argv.slice(2)
const backoff = { leastMs: 50, mostMs: 500 }
process.exitCode = await runLauncher({ home, daemon, backoff, output: 'ignore' }, () => undefined)
