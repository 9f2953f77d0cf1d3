// Upgrades real etcd clusters under writes, from an installed package and with default timers.
import createTestnet from '@hyperswarm/testnet'
import { readFlags } from '../../support/flags.ts'
import { matrixFlags, runMatrix, select, type Case } from '../install/matrix.ts'
import { installCommands, installFlags } from '../install/package.ts'
import { Shell } from '../install/shell.ts'
import { EtcdScenario, stepNames } from './scenario.ts'

const { values: flags } = readFlags({
  options: {
    members: { type: 'string', default: '3,5' },
    steps: { type: 'string', default: stepNames.join() },
    etcd: { type: 'string', default: 'etcd' },
    quick: { type: 'boolean', default: false },
    ...installFlags,
    ...matrixFlags
  }
})
const steps = select(flags.steps, stepNames)
const testnet = await createTestnet(3)
const bootstrap = testnet.bootstrap.map(({ host, port }) => `${host}:${port}`).join()
let installed: Promise<string> | undefined

const cases = select(flags.members, ['3', '5']).map((size): Case => ({
  name: `etcd-${size}`,
  async run({ root, folder, signal, log }) {
    const bin = await (installed ??= installCommands(root, flags))
    const shell = new Shell({ folder, bin, signal })
    const options = { size: Number(size), program: flags.etcd, isQuick: flags.quick }
    try {
      await new EtcdScenario(shell, log, { ...options, bootstrap }).run(steps)
    } finally {
      await shell.close()
    }
  }
}))
await runMatrix(cases, flags)
await testnet.destroy()
