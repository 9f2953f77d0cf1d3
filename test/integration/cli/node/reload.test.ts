import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import type { NodeStatus } from '../../../../lib/daemon/status/node-status.ts'
import { foundNetwork } from '../../../support/core/statements.ts'
import { readStatus } from '../../../support/daemon/running-node.ts'
import { repoRoot } from '../../../support/paths.ts'
import { waitFor } from '../../../support/wait.ts'

const options = { timeout: 180_000, skip: process.platform === 'win32' }
const network = toZ32(foundNetwork().id)

test('a reload that meets a mistake keeps the previous settings', options, async (t) => {
  const home = await t.tmp()
  const configure = (text: string): void => {
    const swarm = '[swarm]\nbootstrap = "none"\nhost = "127.0.0.1"\n'
    writeFileSync(join(home, 'ota-node.toml'), `network = "${network}"\n${text}\n${swarm}`)
  }
  const start = () => {
    const program = join(repoRoot, 'dist/bin/ota-node.js')
    const child = spawn(process.execPath, [program, 'run', '--home', home], { stdio: 'ignore' })
    t.teardown(() => void child.kill(), { order: -1 })
    return child
  }
  let last: NodeStatus | null = null
  const untilNewDaemon = async (): Promise<NodeStatus> => {
    const before = last?.pids.daemon
    const isNew = async (): Promise<boolean> => {
      const status = await readStatus(home)
      last = status ?? last
      return status !== null && status.pids.daemon !== before && status.address !== null
    }
    await waitFor('a new daemon', isNew, { timeoutMs: 60_000, everyMs: 200 })
    return last!
  }
  configure('level = "stage"')
  const launcher = start()
  t.is((await untilNewDaemon()).configMistake, undefined)

  configure('level = "notify"\nchanel = "beta"')
  t.is((await readStatus(home))?.configMistake?.isReloaded, false, 'it is named before a reload')
  launcher.kill('SIGUSR2')
  const misspelt = await untilNewDaemon()
  t.is(misspelt.level, 'stage')
  t.ok(/chanel .*ota-node\.toml:3/.test(misspelt.problems?.at(-1)?.text ?? ''))

  configure(`level = "notify"\ninvite = "${join(home, 'missing.invite')}"`)
  const refused = await untilNewDaemon()
  t.is(refused.level, 'stage', 'so are valid settings with which the daemon cannot start')
  t.ok(refused.configMistake?.text.includes('missing.invite'), refused.configMistake?.text)

  configure('level = "notify"')
  launcher.kill('SIGUSR2')
  const corrected = await untilNewDaemon()
  t.alike([corrected.level, corrected.configMistake], ['notify', undefined])

  const dropIns = join(home, 'ota-node.toml.d')
  mkdirSync(dropIns)
  writeFileSync(join(dropIns, '10-level.conf'), 'level = "stage"')
  const warnings = (await readStatus(home))?.machine?.warnings ?? []
  t.ok(
    warnings.some((text) => text.includes('10-level.conf is ignored')),
    'a misnamed drop-in'
  )

  launcher.kill()
  await once(launcher, 'exit')
  configure('chanel = "beta"')
  t.is((await once(start(), 'exit'))[0], 2, 'a node that starts has no previous settings')
})
