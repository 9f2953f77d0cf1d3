import { lstatSync } from 'node:fs'
import { at, jsonLines, type Workspace } from './workspace.ts'

/** Database internals, the app's own files, and files that exist only while a node runs. */
const IGNORED = /\/db\/|\/(?:versions|state)\/[^/]+\/|\/run\/(?!app\.json|launch\.json)/

/** Records the names of the `included` files, their JSON fields, and the journal and log of `node`. */
export function observeStoredFiles(w: Workspace, included: RegExp): void {
  for (const name of w.list()) {
    const isStored = included.test(name) && !IGNORED.test(name)
    if (!isStored || !lstatSync(w.path(name)).isFile()) continue
    const pattern = name.replace(/[a-z0-9]{16,}|\d+/g, '*')
    w.seen.addNames('files', [pattern])
    if (name.endsWith('/journal') || /\/(?:packs|laid)\//.test(name)) continue
    const content = w.read(name)
    if (!/^(?:\w+ )?\{"/.test(content)) continue
    for (const line of jsonLines(`${content}\n`)) w.seen.add(`file ${pattern}`, line)
  }
  for (const line of jsonLines(w.read('node/journal'))) {
    w.seen.add(`journal ${String(at(line, 'tag'))}`, line)
  }
  for (const [key, value] of notesIn(w)) w.seen.add(`note ${key}`, value)
  for (const line of jsonLines(w.read('node.log'))) {
    w.seen.add(`log ${String(at(line, 'event'))}`, line)
  }
}

/** Every note in the node's journal, oldest first. */
export function notesIn(w: Workspace): [string, unknown][] {
  const notes: [string, unknown][] = []
  let text = ''
  for (const line of jsonLines(w.read('node/journal'))) {
    if (at(line, 'tag') !== 'note') continue
    const part = Number(at(line, 'part'))
    text = (part === 0 ? '' : text) + String(at(line, 'text'))
    if (part + 1 === at(line, 'parts')) notes.push([String(at(line, 'key')), JSON.parse(text)])
  }
  return notes
}

/** Records control requests, and the launcher's requests, replies and events. */
export function observeTraffic(w: Workspace): void {
  const requests = new Map<unknown, string>()
  for (const line of w.read('traffic.log').trim().split('\n')) {
    const text = JSON.parse(line) as string
    const [message] = jsonLines(`${text}\n`)
    const [verb, id, event] = ['do', 'id', 'what'].map((key) => at(message, key))
    if (text.startsWith('POST')) w.seen.add(text.split(' ', 2).join(' '), message)
    else if (typeof verb === 'string') {
      requests.set(id, verb)
      w.seen.add(`launcher request ${verb}`, message)
    } else if (requests.has(id)) w.seen.add(`launcher reply ${requests.get(id)}`, message)
    else if (typeof event === 'string') w.seen.add(`launcher event ${event}`, message)
  }
}
