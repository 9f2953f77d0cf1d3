// A running node on a host with little disk space, or without the memory cgroup.
import { execFileSync } from 'node:child_process'
import { mkdirSync, rmSync, statfsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { diskMarginBytes } from '../../../lib/core/base/limits.ts'
import { MIB } from '../../../lib/core/base/units.ts'
import { runtimeFolder } from '../../../lib/host/container/job.ts'
import { runNodeCli } from '../../support/cli/node-cli.ts'
import { Site } from '../../support/daemon/damage/site.ts'
import { digestOf, nodeWith, writeApp } from '../../support/daemon/limit-releases.ts'
import { busyboxImage } from '../../support/host/images/images.ts'
import { enterOwnNetwork } from '../../support/own-network.ts'
import { removeTree } from '../../support/remove-tree.ts'

const skip = !enterOwnNetwork(['busybox', 'fallocate', 'ip', 'runc', 'slirp4netns', 'umoci'])
const slow = { skip, timeout: 400_000 }

test('an import and an install need their size and the margin', slow, async (t) => {
  const site = await Site.create(t)
  const node = site.node()
  mkdirSync(node.home)
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=256m,mode=700', 'tmpfs', node.home])
  t.teardown(() => node.stop().then(() => execFileSync('umount', ['-l', node.home])), { order: -1 })
  const leaveFree = (bytes: number): void => {
    const filler = join(node.home, 'filler')
    rmSync(filler, { force: true })
    const { bavail, bsize } = statfsSync(node.home)
    execFileSync('fallocate', ['--length', `${bavail * bsize - bytes}`, filler])
  }
  // The file compresses to almost nothing, so only the install needs room for it, twice.
  const size = 4 * MIB
  const folder = writeApp(site, '1', { large: 'x'.repeat(size) })
  await site.publisher.commit('limits', folder)
  await site.publisher.signers.must('a', 'export', '-o', `${folder}.bundle`)
  await node.must('join', site.invite, '--slot', '1')
  await node.start()

  leaveFree(diskMarginBytes - MIB)
  t.is((await node.command('import', `${folder}.bundle`)).final?.code, 'NO_SPACE')
  leaveFree(diskMarginBytes + MIB)
  await node.must('hold')
  await node.must('import', `${folder}.bundle`)

  leaveFree(diskMarginBytes + 2 * size - MIB)
  await node.must('unhold')
  const failure = async () => (await node.status())?.quarantine[0]
  await node.until('the refusal', failure)
  t.alike([(await failure())?.why, (await failure())?.code], ['host', 'NO_SPACE'])
  leaveFree(diskMarginBytes + 2 * size + MIB)
  await node.serves(digestOf(['1']))
})

test('status and doctor say that a memory limit is not enforced', slow, async (t) => {
  const hide = `cd /sys/fs/cgroup
    if [ -d memory ]; then umount memory; else mount --bind /dev/null cgroup.controllers; fi`
  execFileSync('sh', ['-ec', hide])
  const site = await Site.create(t)
  const layout = site.publisher.signers.file('image')
  busyboxImage(layout, { 'www/index.html': 'runs' })
  const otaJson = {
    ota: 1,
    name: 'limits',
    version: '1',
    image: { isolated: true },
    listen: [{ name: 'http', default: '127.0.0.1:8080', containerPort: 80 }],
    handover: { class: 'overlap', proxy: 'bytes', warm: 0.1, observe: 0.1 },
    limits: { memory: 256 * MIB },
    state: { class: 'none' }
  }
  writeFileSync(join(layout, 'ota.json'), JSON.stringify(otaJson))
  const node = await nodeWith(site, layout)
  const runtime = runtimeFolder(node.home)
  t.teardown(() => removeTree(runtime), { order: 1 })
  await node.start()
  await node.serves('runs')
  const status = await node.status()
  t.alike([status?.quarantine, status?.machine?.limits?.memory.value], [[], null])
  for (const command of ['status', 'doctor']) {
    const { stdout } = await runNodeCli([command, '--home', node.home])
    t.ok(/without its memory limit[^]*cgroup_enable=memory/.test(stdout), stdout)
    t.absent(stdout.includes('enforced by a control group'))
  }
})
