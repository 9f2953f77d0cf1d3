/** The signers of a private network, and homes that try to read what they export. */
import type { TestContext } from 'brittle'
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { noop } from '../../../lib/core/base/noop.ts'
import { readConfig } from '../../../lib/host/config/read-config.ts'
import { createNodeStore, openDaemonContext } from '../../../lib/daemon/context/context.ts'
import { fromZ32 } from '../../../lib/core/trust/z32.ts'
import { findStoredRelease } from '../../../lib/core/trust/state/derive-state.ts'
import { removeTree } from '../remove-tree.ts'
import { InProcessSigners, loopback } from './in-process-cli.ts'
import { runNodeCli } from './node-cli.ts'

/** A file name and a content that must never be visible. Neither can be compressed. */
export const secretName = 'kq7Zx1vB9pW3.txt'
export const secretText = (version: string): string => `${version} Gm4tY8sLc2Hn6Rj0`

export class PrivateTeam extends InProcessSigners {
  #readers = 0

  static async create(t: TestContext): Promise<PrivateTeam> {
    const folder = await mkdtemp(join(tmpdir(), 'upswell-private-'))
    t.teardown(() => removeTree(folder), { order: 9 })
    return new PrivateTeam(folder)
  }

  /** Creates a network with signer `a` and the invite `first.invite`; returns its join string. */
  async initSolo(...flags: readonly string[]): Promise<string> {
    const created = await this.must(
      'a',
      'init',
      '--name',
      'demo',
      '--solo',
      '--private',
      ...loopback,
      ...flags
    )
    await this.must('a', 'invite', '--slots', '8', '-o', 'file:first.invite', ...flags)
    return String(created['join'])
  }

  /** Writes a data release to `site`. Its large file changes little, so a patch is the best route. */
  writeSite(version: string, length = 4_000): void {
    mkdirSync(this.file('site'), { recursive: true })
    const lines = Array.from({ length }, (_, i) => (Math.imul(i, 2_654_435_761) >>> 0).toString(36))
    writeFileSync(this.file('site/large.txt'), `${lines.join('\n')}\n${version}`)
    writeFileSync(this.file(`site/${secretName}`), secretText(version))
    writeFileSync(this.file('site/ota.json'), JSON.stringify({ ota: 1, name: 'site', version }))
  }

  /** Releases `site` offline as signer `a`, and returns the id. */
  async release(version: string, ...flags: readonly string[]): Promise<string> {
    this.writeSite(version)
    const { release } = await this.must(
      'a',
      'release',
      'file:site',
      '--plan',
      'fast',
      '--alone',
      ...flags
    )
    return String(release)
  }

  /** Exports a release as `a`, imports it in a new home and returns its secret text. */
  async readAs(invite: string, slot: number, release: string): Promise<string> {
    const home = this.file(`reader-${this.#readers++}`)
    await this.must('a', 'export', release, '-o', `${home}.bundle`)
    for (const argv of [
      ['join', this.file(invite), '--slot', String(slot)],
      ['import', `${home}.bundle`]
    ]) {
      const { exit, stderr } = await runNodeCli([...argv, '--home', home])
      if (exit !== 0) throw new Error(`${argv.join(' ')}: ${stderr}`)
    }
    return readFileSync(join(await unpackIn(home, release), secretName), 'utf8')
  }
}

/** Unpacks a stored release with the keys of a stopped node. Throws `NO_KEY` if they do not fit. */
export async function unpackIn(home: string, release: string): Promise<string> {
  const file = join(home, 'ota-node.toml')
  const { config } = await readConfig({ file, named: false, env: {}, flags: {} })
  const context = await openDaemonContext(home, config, noop)
  const artifact = findStoredRelease(context.authority.trustState, fromZ32(release))?.body
    .artifacts[0]
  if (artifact === undefined) throw new Error(`${home} does not know ${release}`)
  const store = createNodeStore(context)
  try {
    await store.ready()
    await store.fetchTree(artifact, { into: `${home}.${release}` })
    return `${home}.${release}`
  } finally {
    await store.close()
  }
}

/** The files in or at `path` that contain `text`. */
export function filesWith(path: string, text: string): readonly string[] {
  const stat = statSync(path, { throwIfNoEntry: false })
  if (stat?.isDirectory() === true)
    return readdirSync(path).flatMap((name) => filesWith(join(path, name), text))
  return stat?.isFile() === true && readFileSync(path).includes(text) ? [path] : []
}
