// The whole path of an image, from `ota-publish release` to a handover on a real node.
import { join } from 'node:path'
import test from 'brittle'
import { startLoad } from '../../support/host/http-load.ts'
import { busyboxImage } from '../../support/host/images/images.ts'
import { enterOwnNetwork } from '../../support/own-network.ts'
import { describeImage, withCluster } from './site.ts'

const skip = !enterOwnNetwork(['busybox', 'ip', 'runc', 'slirp4netns', 'umoci'])

test(
  'an image on port 80 is released and upgraded without a lost request',
  { skip, timeout: 400_000 },
  async (t) => {
    const folder = await t.tmp()
    await withCluster(
      { folder, signal: new AbortController().signal, nodes: 1, isQuick: true },
      async (cluster) => {
        const install = async (version: string): Promise<void> => {
          const layout = join(folder, version)
          busyboxImage(layout, { 'www/index.html': version })
          describeImage(layout, version, {
            containerPort: 80,
            health: { probe: { http: 'main:/' }, interval: 1 },
            handover: { class: 'overlap', proxy: 'bytes', warm: 1, observe: 0 },
            state: { class: 'none' }
          })
          await cluster.release(layout)
          await cluster.until(version, () => cluster.allRun(version))
        }
        await cluster.writePlan('3s', { closingWait: '4s', analysis: 'off' })
        await install('1.0.0')
        const load = startLoad(Number(cluster.nodes[0]?.port), 100, false)
        try {
          await install('2.0.0')
        } finally {
          await load.stop()
        }
        t.alike([...load.answers.keys()], ['1.0.0', '2.0.0'])
        t.is(load.lost(), 0)
        t.is(cluster.nodes[0]?.status?.machine?.isolation, 'a container, as its user web')
      }
    )
  }
)
