import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { Home } from '../../../../lib/host/deploy/home/home.ts'
import { runners } from '../../../../lib/host/deploy/runners/registry.ts'
import { containerEnvironment } from '../../../../lib/host/deploy/runners/container/commands.ts'
import { installationOf } from '../../../../lib/host/deploy/spec/installation.ts'
import { noLocalApp, readOtaJson, type LocalApp } from '../../../../lib/host/deploy/spec/runspec.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { base } from '../../../support/host/container-node.ts'
import { writeImageTree } from '../../../support/host/image-tree.ts'

test("an operator's command and host ports count as new settings of a container", async (t) => {
  const [disk, release] = [realDisk(), 'x'.repeat(52)]
  const home = new Home(disk, await t.tmp())
  const tree = home.tree(release)
  mkdirSync(tree, { recursive: true })
  writeImageTree(tree, {}, { cmd: ['app'] })
  const file = {
    ...base,
    version: '1',
    listen: [],
    health: { probe: { alive: 1 } },
    handover: { class: 'exclusive' },
    image: { isolated: true }
  }
  writeFileSync(join(tree, 'ota.json'), JSON.stringify(file))
  const ota = await readOtaJson(disk, tree)
  const runner = runners.accepting(ota)
  const changes: readonly Partial<LocalApp>[] = [
    {},
    { drainMaxMs: 1 },
    { hostPorts: [5_432] },
    { command: ['one'] },
    { command: ['two'] }
  ]
  const found: string[] = []
  for (const change of changes) {
    const spec = await runner.createSpec(
      { release, ota },
      { ...noLocalApp, ...change },
      { disk, home }
    )
    found.push(JSON.stringify(runner.localSettings?.(spec)))
  }
  t.alike([found[0] === found[1], new Set(found).size], [true, 4])

  const local = { ...noLocalApp, env: { A: '{state}', B: '{state}' }, literalEnv: ['B'] }
  const spec = await runner.createSpec({ release, ota }, local, { disk, home })
  const { A, B } = containerEnvironment(installationOf({ disk, home }, spec))
  t.alike([A, B], ['/upswell/state', '{state}'], 'a literal value stays as it is')
})
