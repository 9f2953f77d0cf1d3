import { runInProcess } from '../cli/in-process-cli.ts'
import { environment, type Publish } from '../../demo/processes.ts'

const fdFlag = '--passphrase-fd'

/**
 * An in-process version of the demo's `publish`, since process startup dominates most commands. The
 * package and long suites spawn the real program.
 */
export const publishInProcess: Publish = async (signer, args) => {
  // The passphrase comes from the fake terminal instead.
  const argv = args.filter((arg, at) => arg !== fdFlag && args[at - 1] !== fdFlag)
  const env = { ...process.env, ...environment(signer) }
  const { passphrase } = signer
  const { exit, stderr, lines } = await runInProcess([...argv, '--json', '-y'], { env, passphrase })
  const final = lines.at(-1)
  if (exit === 0 && final !== undefined) return final
  throw new Error(`ota-publish ${args.join(' ')}: ${stderr}`)
}
