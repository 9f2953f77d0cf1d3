// Upgrades real clusters under writes, from an installed package and with default timers.
import createTestnet from '@hyperswarm/testnet'
import { execFileSync } from 'node:child_process'
import { namesFlag, readFlags } from '../../support/flags.ts'
import { matrixFlags, runMatrix, select, type Case, type CaseContext } from '../install/matrix.ts'
import { installCommands, installFlags } from '../install/package.ts'
import { Shell } from '../install/shell.ts'
import { EtcdScenario, stepNames } from './etcd-scenario.ts'
import { natsStore } from './nats.ts'
import { PowerCutScenario } from './power-cut.ts'
import { redisStore } from './redis.ts'

const programs = ['etcd', 'redis', 'nats']
const { values: flags } = readFlags({
  options: {
    programs: namesFlag(programs),
    members: { type: 'string', default: '3,5' },
    steps: namesFlag(stepNames),
    etcd: { type: 'string', default: 'etcd' },
    nats: { type: 'string', default: '/usr/sbin/nats-server' },
    quick: { type: 'boolean', default: false },
    ...installFlags,
    ...matrixFlags
  }
})
const steps = select(flags.steps, stepNames)
const testnet = await createTestnet(3)
const bootstrap = testnet.bootstrap.map(({ host, port }) => `${host}:${port}`).join()
let installed: Promise<string> | undefined

const options = { bootstrap, isQuick: flags.quick }

function caseOf(
  name: string,
  play: (shell: Shell, log: CaseContext['log']) => Promise<void>
): Case {
  return {
    name,
    async run({ root, folder, signal, log }) {
      const bin = await (installed ??= installCommands(root, flags))
      const shell = new Shell({ folder, bin, signal })
      try {
        await play(shell, log)
      } finally {
        await shell.close()
      }
    }
  }
}

const etcdCases = select(flags.members, ['3', '5']).map((size) =>
  caseOf(`etcd-${size}`, (shell, log) => {
    // Without the program, the nodes would retry their first install until the step times out.
    execFileSync(flags.etcd, ['--version'])
    const cluster = { ...options, size: Number(size), program: flags.etcd }
    return new EtcdScenario(shell, log, cluster).run(steps)
  })
)
const cases = select(flags.programs, programs).flatMap((name) =>
  name === 'etcd'
    ? etcdCases
    : caseOf(name, async (shell, log) => {
        const store = await (name === 'redis' ? redisStore() : natsStore(flags.nats))
        await new PowerCutScenario(shell, log, store, options).run()
      })
)
await runMatrix(cases, flags)
await testnet.destroy()
