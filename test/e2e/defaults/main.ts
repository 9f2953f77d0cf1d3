// Rollouts with no timer shortened: to three servers under traffic, and to five instances of a chat.
import createTestnet from '@hyperswarm/testnet'
import { namesFlag, readFlags } from '../../support/flags.ts'
import { matrixFlags, runMatrix, select, type CaseContext } from '../install/matrix.ts'
import { installCommands, installFlags } from '../install/package.ts'
import { Shell } from '../install/shell.ts'
import { runChatScenario } from './chat.ts'
import { DefaultsScenario } from './scenario.ts'

const scenarios = ['servers', 'gross-failures', 'chat']
const { values: flags } = readFlags({
  options: { ...installFlags, scenario: namesFlag(scenarios), keep: matrixFlags.keep }
})
const selected = select(flags.scenario, scenarios)
const testnet = await createTestnet(3)
const bootstrap = testnet.bootstrap.map(({ host, port }) => `${host}:${port}`).join()

async function runServers(
  { root, folder, signal, log }: CaseContext,
  steps: 'run' | 'runGrossFailures'
): Promise<void> {
  const shell = new Shell({ folder, bin: await installCommands(root, flags), signal })
  try {
    await new DefaultsScenario(shell, log)[steps](bootstrap)
  } finally {
    await shell.close()
  }
}

const cases = [
  { name: 'servers', run: (context: CaseContext) => runServers(context, 'run') },
  {
    name: 'gross-failures',
    run: (context: CaseContext) => runServers(context, 'runGrossFailures')
  },
  { name: 'chat', run: (context: CaseContext) => runChatScenario(context, bootstrap) }
].filter(({ name }) => selected.includes(name))
await runMatrix(cases, { concurrency: '1', keep: flags.keep })
await testnet.destroy()
