// Upgrades and rolls back real services under load, with Upswell installed from its tarball.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chown } from 'node:fs/promises'
import { userInfo } from 'node:os'
import createTestnet from '@hyperswarm/testnet'
import {
  matrixFlags,
  runMatrix,
  select,
  usageError,
  type Case,
  type CaseContext
} from '../install/matrix.ts'
import { installCommands, installFlags } from '../install/package.ts'
import { Shell } from '../install/shell.ts'
import { namesFlag, readFlags } from '../../support/flags.ts'
import { reservePort } from '../../support/ports.ts'
import { Cluster } from './cluster.ts'
import { Community } from './kubo/community.ts'
import { followGuides } from './kubo/scenario.ts'
import { followOperatorsGuide } from './operator.ts'
import { runOneWay } from './one-way.ts'
import { kubo } from './peer-checks/kubo.ts'
import { followChain } from './peer-checks/litecoind.ts'
import { nebula } from './peer-checks/nebula.ts'
import { followValidatorsGuide } from './peer-checks/tor.ts'
import { checkByPeers } from './peer-checks/scenario.ts'
import { django } from './production/django.ts'
import { Drills } from './production/drills.ts'
import { nginx } from './production/nginx.ts'
import { Postgres } from './production/postgres.ts'
import { ProductionScenario } from './production/scenario.ts'
import { runRollback } from './rollback.ts'
import { Scenario } from './scenario.ts'
import { services } from './services.ts'
import { installExample, queueStacks } from './stacks/stacks.ts'
import { streamingStacks, withoutNetwork } from './stacks/streaming.ts'
import { runStack, steps } from './stacks/steps.ts'
import { runVerdaccio } from './verdaccio/scenario.ts'
import { runVite } from './vite.ts'
import { runSecrets } from './production/secrets.ts'

const productionServices = { django, nginx }
const communities: Record<string, typeof followGuides> = {
  kubo: followGuides,
  'kubo-checks': (community) => checkByPeers(community, kubo),
  'nebula-checks': (community) => checkByPeers(community, nebula),
  litecoind: followChain,
  operator: followOperatorsGuide,
  tor: followValidatorsGuide
}
const stacks = { ...queueStacks, ...streamingStacks }
const isRoot = userInfo().uid === 0
const defaultScenarios = Object.keys({
  ...services,
  ...productionServices,
  ...(isRoot ? stacks : queueStacks)
})
const allScenarios = [
  ...defaultScenarios,
  ...Object.keys(communities),
  'verdaccio',
  'vite',
  'drills',
  'secrets',
  'rollback',
  'one-way'
]
const { values: flags } = readFlags({
  options: {
    scenario: namesFlag(allScenarios, defaultScenarios),
    user: { type: 'string', default: isRoot ? 'root,ordinary' : 'ordinary' },
    steps: namesFlag(Object.keys(steps)),
    'default-timers': { type: 'boolean', default: false },
    // Set by `runIsolated`: the folder in which it has installed the example app.
    installed: { type: 'string' },
    ...installFlags,
    'no-patches': { type: 'boolean', default: false },
    ...matrixFlags
  }
})
const scenarios = select(flags.scenario, allScenarios)
const stackSteps = select(flags.steps, Object.keys(steps))
const users = select(flags.user, ['root', 'ordinary'])
if (users.includes('root') && !isRoot) usageError('--user root must be run as root')

/** Exists on every distribution, and differs from `nobody`, which the jail uses. */
const unprivileged = isRoot ? 'daemon' : userInfo().username
const idOf = (flag: string): number => Number(execFileSync('id', [flag, unprivileged]))
const [uid, gid] = [idOf('-u'), idOf('-g')]

const testnet = await createTestnet(3)
const bootstrap = testnet.bootstrap.map(({ host, port }) => `${host}:${port}`).join()
let installed: Promise<string> | undefined

async function runService(
  { root, folder, signal, log }: CaseContext,
  name: string,
  user: string
): Promise<void> {
  const bin = await (installed ??= installCommands(root, flags))
  const account = isRoot && user === 'ordinary' ? { uid, gid } : undefined
  if (account !== undefined) await chown(folder, uid, gid)
  const shell = new Shell({ folder, bin, account, signal })
  try {
    const cluster = new Cluster(shell, bootstrap, flags['no-patches'] ? ['--no-patches'] : [])
    const appUser = user === 'root' ? unprivileged : null
    const context = { folder, account: isRoot ? { uid, gid } : undefined }
    const stack = stacks[name]
    if (stack !== undefined) {
      if (flags.installed === undefined) {
        await installExample(name, stack, folder)
        const args = ['--scenario', name, '--bin', bin, '--installed', folder]
        if (stack.streaming) return await runIsolated(args, signal)
      }
      const database = new Postgres(context, await reservePort())
      const hasDefaultTimers = flags['default-timers']
      const shop = { name, stack, cluster, database, appUser, hasDefaultTimers, log }
      return await runStack({ ...shop, installed: flags.installed ?? folder }, stackSteps)
    }
    if (name === 'drills')
      return await new Drills({ shell, service: await django(context), bootstrap, log }).run()
    if (name === 'secrets')
      return await runSecrets({ shell, service: await django(context), bootstrap, log })
    if (name === 'one-way')
      return await runOneWay(shell, { bootstrap, isQuick: !flags['default-timers'] }, log)
    if (name === 'rollback') {
      await cluster.start(appUser, { nodes: 10 })
      return await runRollback(cluster, log)
    }
    if (name === 'vite') {
      await cluster.start(appUser, { nodes: 2 })
      return await runVite(cluster, log)
    }
    const options = { cluster, appUid: uid, log }
    const create = services[name]
    const scenario =
      create === undefined
        ? new ProductionScenario({
            ...options,
            service: await productionServices[name === 'django' ? name : 'nginx'](context)
          })
        : new Scenario({ ...options, service: await create(shell) })
    await cluster.start(appUser)
    await scenario.run()
  } finally {
    await shell.close()
  }
}

/** Runs this suite again without a route out, because frameworks may contact their makers. */
async function runIsolated(args: readonly string[], signal: AbortSignal): Promise<void> {
  const child = spawn('unshare', [...withoutNetwork, ...process.argv, ...args], {
    stdio: 'inherit',
    signal
  })
  const [code] = await once(child, 'exit')
  if (code !== 0) throw new Error('the run in a network namespace failed')
}

async function runCommunity(context: CaseContext, scenario: typeof followGuides): Promise<void> {
  if (!isRoot) throw new Error('this scenario needs root, for its network namespaces')
  const bin = await (installed ??= installCommands(context.root, flags))
  await Community.play({ ...context, bin, hasDefaultTimers: flags['default-timers'] }, scenario)
}

const cases = scenarios.flatMap((name): Case[] => {
  const community = communities[name]
  if (community !== undefined) return [{ name, run: (context) => runCommunity(context, community) }]
  if (name === 'verdaccio') return [{ name, run: ({ folder }) => runVerdaccio(folder, bootstrap) }]
  // Its programs are in the checkout, which another user may be unable to read.
  if (name === 'one-way') return [{ name, run: (context) => runService(context, name, 'root') }]
  if (['drills', 'secrets', 'rollback'].includes(name))
    return [{ name, run: (context) => runService(context, name, 'ordinary') }]
  return (name in stacks ? users.slice(0, 1) : users).map((user) => ({
    name: `${name}-${user}`,
    run: (context) => runService(context, name, user)
  }))
})
await runMatrix(cases, flags)
await testnet.destroy()
