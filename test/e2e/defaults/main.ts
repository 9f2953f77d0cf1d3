// Releases to three nodes under traffic, from an installed package and with no timer shortened.
import createTestnet from '@hyperswarm/testnet'
import { readFlags } from '../../support/flags.ts'
import { matrixFlags, runMatrix, type CaseContext } from '../install/matrix.ts'
import { installCommands, installFlags } from '../install/package.ts'
import { Shell } from '../install/shell.ts'
import { DefaultsScenario } from './scenario.ts'

const { values: flags } = readFlags({ options: { ...installFlags, keep: matrixFlags.keep } })
const testnet = await createTestnet(3)
const bootstrap = testnet.bootstrap.map(({ host, port }) => `${host}:${port}`).join()

async function run({ root, folder, signal, log }: CaseContext): Promise<void> {
  const shell = new Shell({ folder, bin: await installCommands(root, flags), signal })
  try {
    await new DefaultsScenario(shell, log).run(bootstrap)
  } finally {
    await shell.close()
  }
}

await runMatrix([{ name: 'defaults', run }], { concurrency: '1', keep: flags.keep })
await testnet.destroy()
