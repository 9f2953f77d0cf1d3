import * as fs from 'node:fs'
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib'
import { repository, type Build, type Release } from './builds.ts'
import { fixturePath, Observations, type Contract } from '../../support/compat/contract.ts'
import { notesIn } from './observe.ts'
import { realNow } from './preload.ts'
import { openLibrary } from './scenario.ts'
import { at, type Workspace } from './workspace.ts'

/** `content` is Latin-1 text, or null for a folder. Only files of another user have an owner. */
type Entry = [path: string, mode: number | 'link', content: string | null, owner?: [number, number]]

/** A recording of homes, and the workspace paths that it holds. */
export interface Archive {
  readonly name: string
  readonly included: RegExp
}

export function scenarioArchive({ fixtures }: Release): Archive {
  return {
    name: `${fixtures}homes.json.br`,
    included:
      /^(?:node|publisher|library|network|fleet\.invite|signer\.\w+|r4|r[12]\.\w+|x64\.pack)(?:\/|$)/
  }
}

/** Files tied to one machine or process. The CORESTORE marker holds an inode number. */
const EXCLUDED =
  /\/(?:CORESTORE|LOG[^/]*|OPTIONS-\d+)$|^(?:node|site|shop|box|one|two)\/(?:reserve|runtime|containers|log\/|run\/(?!app\.json))/

/** The fields of `status` that come from the home. */
const STORED_STATUS = `network node member held hold pinned skipped labels running previous gen
  stateDigest wayBack treatment quarantine attempts trust`.split(/\s+/)

function placeholders(w: Workspace): [string, string][] {
  return [
    ['<WORKSPACE>', w.root],
    ['<REPOSITORY>', repository],
    ['<NODE>', process.execPath],
    ['<PATH>', process.env['PATH'] ?? '<PATH>']
  ]
}

export function saveHomes(w: Workspace, archive: Archive): void {
  const entries: Entry[] = []
  for (const name of w.list()) {
    if (!archive.included.test(name) || EXCLUDED.test(name)) continue
    const stat = fs.lstatSync(w.path(name))
    let content = stat.isFile() ? fs.readFileSync(w.path(name), 'latin1') : null
    if (stat.isSymbolicLink()) content = fs.readlinkSync(w.path(name))
    for (const [mark, value] of placeholders(w)) content = content?.replaceAll(value, mark) ?? null
    const mode = stat.isSymbolicLink() ? 'link' : stat.mode & 0o7777
    const isOwn = stat.uid === process.getuid?.() && stat.gid === process.getgid?.()
    entries.push(isOwn ? [name, mode, content] : [name, mode, content, [stat.uid, stat.gid]])
  }
  fs.writeFileSync(
    fixturePath(archive.name),
    brotliCompressSync(JSON.stringify([Date.now(), entries]))
  )
}

/** Unpacks the recorded homes and sets the clock to the moment they were recorded. */
export function restoreHomes(w: Workspace, archive: Archive): void {
  const text = brotliDecompressSync(fs.readFileSync(fixturePath(archive.name))).toString()
  const [recordedMs, entries] = JSON.parse(text) as [number, Entry[]]
  for (const [name, mode, content] of entries) {
    if (content === null) fs.mkdirSync(w.path(name))
    else {
      const local = placeholders(w).reduce((s, [mark, value]) => s.replaceAll(mark, value), content)
      if (mode === 'link') fs.symlinkSync(local, w.path(name))
      else fs.writeFileSync(w.path(name), local, 'latin1')
    }
  }
  for (const [name, mode, , owner] of entries) {
    if (owner !== undefined) fs.lchownSync(w.path(name), ...owner)
    if (mode !== 'link') fs.chmodSync(w.path(name), mode)
  }
  process.env['COMPAT_CLOCK_OFFSET'] = String(recordedMs - realNow())
}

/** Opens the homes that the scenario left and reports the stored values. The node keeps running. */
export async function readHomes(w: Workspace, build: Build): Promise<Contract> {
  const seen = new Observations()
  const add = (subject: string, value: unknown): void => seen.add(subject, value, 'values')
  add('history', await w.node(build, 'history'))
  await w.start(build.root, 'node')
  await w.settled('node', { 'running.label': '2.0.0' })
  await w.until(
    'the app answers',
    async () => (await w.app('node', '/healthz').catch(() => '')) === 'ok'
  )
  add('app state', [await w.app('node', '/1'), await w.app('node', '/2')])
  // Changing a label rewrites the operator's note, which shows whether its other fields were read.
  add('labels', await w.node(build, 'label row=two'))
  const status = await w.control('node', '/status')
  for (const field of STORED_STATUS) add('status', { [field]: at(status, field) })
  const notes = Object.fromEntries(notesIn(w))
  for (const key of ['words', 'eras', 'attempts', 'applied', 'checks'])
    add(`note ${key}`, notes[key])
  add('enrolments', enrolmentsIn(notes['rollout']))
  for (const command of ['log', 'keys list']) add(command, await w.publish(build, command))
  const library = openLibrary(w, build, [])
  try {
    await library.ready()
    add('library', {
      runs: library.runs(),
      ids: library.releases().map(({ id }) => id),
      eras: library.eras()
    })
  } finally {
    await library.close()
  }
  const memory: unknown = JSON.parse(w.read('library/memory.json'))
  for (const key of ['running', 'previous', 'trial']) add(`library ${key}`, at(memory, key))
  add('library enrolments', enrolmentsIn(at(memory, 'rollout')))
  return seen.contract()
}

function enrolmentsIn(rollout: unknown): unknown[] {
  const runs = Object.values(at(rollout, 'runs') as object)
  return runs.map((run) => at(run, 'mine.0.enrolMs'))
}
