// `ota-publish try` with a container image.
import { spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import test from 'brittle'
import { cannotRunContainers } from '../../support/host/image-tree.ts'
import { busyboxImage } from '../../support/host/images/images.ts'
import { enterOwnNetwork } from '../../support/own-network.ts'

const options = { skip: cannotRunContainers || !enterOwnNetwork(['umoci']), timeout: 120_000 }

test('the checks of an image run in its container, and nothing is left', options, async (t) => {
  const root = await t.tmp()
  const [layout, scratch] = [join(root, 'image'), join(root, 'scratch')]
  mkdirSync(scratch)
  busyboxImage(layout, { 'www/metrics': 'peer_count 7\n' })
  const read = { peers: { gauge: 'peer_count' }, user: { gauge: ['id', '-u'] } }
  const ota = {
    ota: 1,
    name: 'web',
    image: {},
    listen: [{ name: 'http', default: '127.0.0.1:8080', containerPort: 80 }],
    health: { probe: { http: 'http:/' }, interval: 0.1 },
    metrics: { http: 'http:/metrics', read },
    verify: { run: ['sh', '-c', 'cat /www/index.html; exit 3'] },
    state: { class: 'none' }
  }
  writeFileSync(join(root, 'ota.json'), JSON.stringify(ota))
  const env = { PATH: process.env['PATH'], HOME: scratch, TMPDIR: scratch, XDG_CACHE_HOME: root }
  const args = [resolve('dist/bin/ota-publish.js'), 'try', layout]
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { env, encoding: 'utf8' })
  t.is(status, 1, stdout + stderr)
  for (const line of [
    /^ok +metric peers +7 /m,
    /^ok +metric user +1000 /m,
    /^FAIL +verify\.run +exited with code 3\n +\| ok$/m
  ])
    t.ok(line.test(stdout), line.source)
  t.alike(readdirSync(scratch), [])
})
