/** A real launcher and deployer for image releases, with `[app] user`. */
import * as fs from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'brittle'
import { failureRows } from '../../../lib/cli/node/views/why.ts'
import { runtimeFolder } from '../../../lib/host/container/job.ts'
import { createHome, withHomeAccess } from '../../../lib/host/sandbox/privileges/home-access.ts'
import { busyboxFiles, writeImageTree } from './image-tree.ts'
import { local, requestApp, TestHost } from './test-host.ts'
import type { CustomRelease } from './test-daemon.ts'
import { removeTree } from '../remove-tree.ts'

export const sh = (script: string): readonly string[] => ['sh', '-c', script]
const serve = 'exec httpd -f -p 127.0.0.1:$PORT -h /data'

export const base = {
  ota: 1,
  name: 'app',
  image: {},
  listen: [{ name: 'http', default: '127.0.0.1:0' }],
  health: { probe: { http: 'http:/log' }, interval: 0.2, badFor: 20 },
  handover: { class: 'exclusive', proxy: 'bytes', linger: 0, warm: 0, observe: 1 },
  state: { class: 'external' },
  shadow: { policy: 'off' },
  network: { policy: 'off' }
}

/** A node whose releases are named by one letter, and differ from `base` as given. */
export async function openNode(t: TestContext, releases: Readonly<Record<string, object>>) {
  const folder = await t.tmp()
  const home = join(folder, 'a:b, "c"')
  await createHome(home)
  const laid = new Map<string, CustomRelease>()
  for (const [letter, ota] of Object.entries(releases)) {
    const tree = join(folder, letter)
    const data = { data: { folder: true, uid: 1234 }, 'data/log': { text: '', uid: 1234 } } as const
    writeImageTree(
      tree,
      { ...busyboxFiles(), ...data },
      {
        cmd: sh(`echo ${letter} >> log; ${serve}`),
        env: ['LD_LIBRARY_PATH=/lib', 'COLOUR=red'],
        user: 'web',
        workdir: '/data',
        volumes: ['/data']
      }
    )
    fs.writeFileSync(join(tree, 'ota.json'), JSON.stringify({ ...base, ...ota }))
    laid.set(letter.repeat(52), { folder: tree, kind: 'code' })
  }
  const user = await withHomeAccess({ name: 'app', uid: 4711, gid: 4712 }, home)
  const env = { COLOUR: 'blue', KEY_FILE: join(home, 'config', 'key') }
  fs.mkdirSync(join(home, 'config'))
  fs.writeFileSync(env.KEY_FILE, 'secret', { mode: 0o600 })
  const host = new TestHost(
    t,
    home,
    { laid, user, local: { ...local, env } },
    { user, allowContainer: [] }
  )
  t.teardown(() => removeTree(runtimeFolder(home)))
  await host.start()
  const settled = async () =>
    await host.daemon.until(({ op, pointer, slots }) => {
      const used = [slots.a, slots.b].flatMap((slot) => slot?.status ?? [])
      return op === null && used.join() === (pointer === null ? '' : 'healthy')
    })
  return {
    home,
    daemon: () => host.daemon,
    settled,
    get: async (path: string) => await requestApp(host.daemon, path),
    shown: () =>
      failureRows(host.daemon.deployer.failures.all)
        .map(([, text]) => text)
        .join('\n'),
    /** Returns `installed`, or who is blamed and why. */
    async install(letter: string): Promise<string> {
      const { daemon } = host
      const [release, opsBefore] = [letter.repeat(52), daemon.state?.lastOp ?? 0]
      // It does not return if the release fails before its turn.
      void daemon.upgradeTo(release)
      await daemon.until(({ lastOp }) => lastOp > opsBefore)
      const { quarantine } = await settled()
      const entry = quarantine.find((item) => item.active && item.release === release)
      return entry === undefined ? 'installed' : `${entry.why} ${entry.code}`
    },
    async restart(): Promise<void> {
      await host.stop()
      await host.start()
      await settled()
    }
  }
}
