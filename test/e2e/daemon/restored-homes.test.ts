// Restores and repairs of a node, as described in docs/operating.md and docs/reference/home.md.
import test from 'brittle'
import { execFileSync } from 'node:child_process'
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { isOtaError } from '../../../lib/core/base/errors.ts'
import { upgrade } from '../../support/daemon/damage/each-file.ts'
import { Site, type SiteNode } from '../../support/daemon/damage/site.ts'

/** Shell commands that copy the home `$1` to `$2`. */
const copies = {
  'tar, as documented':
    'mkdir "$2" && tar -C "$1" -cf - --exclude=./run --exclude=./tmp --exclude=./log . | tar -C "$2" -xpf -',
  'cp -r with a strict umask': 'umask 077 && cp -r "$1" "$2"',
  'a copy that follows links, like scp -r': 'cp -rL "$1" "$2"',
  'a copy without links or modes, like rsync -r':
    'cp -r --no-preserve=mode "$1" "$2" && find "$2" -type l -delete',
  'a copy without empty folders': 'cp -a "$1" "$2" && find "$2" -type d -empty -delete'
}

function shell(script: string, ...homes: readonly SiteNode[]): void {
  execFileSync('sh', ['-ec', `umask 022; ${script}`, 'sh', ...homes.map(({ home }) => home)])
}

test('a restored home serves its data and keeps upgrading', { timeout: 600_000 }, async (t) => {
  const site = await Site.create(t)
  const { node: original } = await site.install()
  await original.stop()
  const old = site.node(original)
  await original.start()
  await upgrade(original, await site.release('2.0.0'), '2.0.0')
  await original.stop()
  const next = await site.release('3.0.0')
  const moved = site.node()
  shell('mv "$1" "$2"', original, moved)

  const check = async (node: SiteNode, title: string, version = '2.0.0'): Promise<void> => {
    await node.start()
    await node.serves(`${version} has data`)
    const mode = (path: string): number => statSync(join(node.home, path)).mode & 0o777
    const running = node.logged('ready')?.['release']
    t.alike([mode('daemon/keys'), mode(`versions/${String(running)}`)], [0o700, 0o555], title)
    t.is(node.read('daemon/keys/node'), moved.read('daemon/keys/node'), 'same identity')
    await upgrade(node, next, '3.0.0')
    t.is(node.read('state/live/data'), 'data')
    await node.stop()
  }
  for (const [title, script] of Object.entries(copies)) {
    const node = site.node()
    shell(script, moved, node)
    await check(node, title)
  }
  const unsafe = ['chmod -R g+w "$1"', ...(process.getuid?.() === 0 ? ['chown -R 4321 "$1"'] : [])]
  for (const script of unsafe) {
    const node = site.node(moved)
    shell(script, node)
    const error = await node.start().catch((cause: unknown) => cause)
    await node.stop()
    if (!isOtaError(error, 'NO_PERMISSION')) throw new Error(`${script}: ${String(error)}`)
    shell(error.hint?.split('run: ')[1] ?? 'false')
    await check(node, `${script}, then the hint`)
  }
  await check(old, 'an old backup', '1.0.0')
  await check(moved, 'a moved home')
})
