/** Deletes, empties and corrupts the files of a home, one at a time. */
import type { TestContext } from 'brittle'
import { createHash } from 'node:crypto'
import { chmodSync, lstatSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { errorMessage, isOtaError, type Facts } from '../../../../lib/core/base/errors.ts'
import { Site, type SiteNode } from './site.ts'

const kinds = ['delete', 'empty', 'corrupt'] as const

/** A number that depends on the seed and on `text`, except for the ids in it. */
function draw(text: string): number {
  const input = `${process.env['TEST_SEED'] ?? 1} ${text.replaceAll(/[a-z0-9]{52,}/g, '')}`
  return createHash('sha256').update(input).digest().readUInt32BE()
}

/** Damages a file and keeps its mode. Corruption flips one bit. */
export function damage(home: string, name: string, kind: (typeof kinds)[number]): void {
  const path = join(home, name)
  const isFlipped = kind === 'corrupt' && lstatSync(path).isFile()
  const bytes = isFlipped ? readFileSync(path) : Buffer.alloc(0)
  if (bytes.length > 0) bytes[draw(name) % bytes.length]! ^= 1 << (draw(`bit ${name}`) % 8)
  replaceFile(path, kind === 'delete' ? null : bytes)
}

/** Null only removes it. */
function replaceFile(path: string, content: Buffer | string | null): void {
  const [file, folder] = [lstatSync(path), lstatSync(dirname(path))]
  chmodSync(dirname(path), 0o700)
  rmSync(path)
  if (content !== null) writeFileSync(path, content, { mode: file.mode })
  chmodSync(dirname(path), folder.mode)
}

interface Damage {
  readonly name: string
  readonly title: string
  readonly apply: (home: string) => void
}

/** For each of a file's last JSON fields with an id, changes the id's end to an invalid letter. */
function idDamages(original: SiteNode, name: string): readonly Damage[] {
  if (!lstatSync(join(original.home, name)).isFile() || name.startsWith('store/')) return []
  const text = original.read(name)
  const matches = [...text.matchAll(/"(\w+)": ?"[a-z0-9]{52}"/g)].slice(-8)
  return matches.map(({ 0: field, 1: key, index }, count) => {
    const at = index + field.length - 2
    const apply = (home: string): void =>
      replaceFile(join(home, name), `${text.slice(0, at)}b${text.slice(at + 1)}`)
    return { name, title: `invalid id ${count} (${key}) in ${name}`, apply }
  })
}

/**
 * After each damage the node must serve its data without any peer, keep its identity and hold,
 * roll back, and install a new release. `count` limits the test to a seeded sample, which always
 * includes the running release's statement.
 */
export async function damageEachFile(t: TestContext, count = Infinity): Promise<void> {
  const site = await Site.create(t)
  const { node: original } = await site.install()
  await upgrade(original, await site.release('2.0.0'), '2.0.0')
  await original.must('hold')
  await original.stop()
  // The next start moves the store's log into tables.
  await original.start()
  await original.serves('2.0.0 has data')
  await original.stop()
  const next = await site.release('3.0.0')
  const running = String(original.logged('ready')?.['release'])
  const rank = (title: string): number => (title === `delete trusted/${running}` ? -1 : draw(title))
  const cases = readdirSync(original.home, { recursive: true, encoding: 'utf8' })
    .filter(
      (name) => !lstatSync(join(original.home, name)).isDirectory() && !name.endsWith('/data')
    )
    // The link leads to files that are listed under `versions` too.
    .filter((name) => !name.startsWith('release/'))
    .flatMap((name) => [
      ...kinds.map((kind) => {
        return { name, title: `${kind} ${name}`, apply: (home: string) => damage(home, name, kind) }
      }),
      ...idDamages(original, name)
    ])
    .toSorted((a, b) => rank(a.title) - rank(b.title))
    .slice(0, count)
  // A rebuilt journal starts with an edge that names no release. If it lost the line that ends
  // the last upgrade, that line is written again.
  const isHarmless = ({ release, state }: Facts): boolean =>
    release === null || (release === running && state === 'idle')
  const check = async (node: SiteNode, name: string): Promise<void> => {
    await node.start().catch(async (error: unknown) => {
      if (name !== 'ota-node.toml' || !isOtaError(error) || error.code === 'INTERNAL') throw error
      await node.stop()
      rmSync(join(node.home, name), { force: true })
      await node.must('join', site.invite, '--slot', '1')
      await node.start()
    })
    await node.serves('2.0.0 has data')
    for (const key of ['daemon/keys/node', 'daemon/keys/membership']) {
      if (node.read(key) !== original.read(key)) throw new Error(`${key} changed`)
    }
    if ((await node.status())?.held !== true) throw new Error('the hold is lost')
    if (node.events.some(({ event, facts }) => event === 'edge' && !isHarmless(facts)))
      throw new Error('the node changed its release')
    await node.must('unhold')
    await node.must('rollback', '--yes')
    await node.serves('1.0.0 has data')
    await upgrade(node, next, '3.0.0')
  }
  const queue = cases.values()
  const work = async (): Promise<void> => {
    for (const { name, title, apply } of queue) {
      const node = site.node(original)
      apply(node.home)
      t.is(await check(node, name).catch(errorMessage), undefined, title)
      await node.stop()
    }
  }
  await Promise.all([work(), work(), work()])
}

export async function upgrade(node: SiteNode, bundle: string, version: string): Promise<void> {
  await node.must('import', bundle)
  await node.must('apply', version, '--now')
  await node.serves(`${version} has data`)
}
