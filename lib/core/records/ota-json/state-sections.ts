/** Reads the sections of `ota.json` about the app's data. Errors are `BAD_TREE`. */
import { readHook, readStart } from './commands.ts'
import { Field } from './field.ts'
import type { Hook, Kind, OtaJson, Persist, StateRules } from './types.ts'

const DAY_S = 86_400

export function readState(field: Field, isImage = false): StateRules {
  const get = field.object(
    'class',
    'schema',
    'from',
    'oneWay',
    'downTo',
    'lossOk',
    'shared',
    'snapshot',
    'retired',
    'kinds'
  )
  const rules: StateRules = {
    class: get('class').oneOf('none', 'snapshot', 'append-only', 'external'),
    schema: get('schema').or(0, readSchema),
    from: get('from').or([], (value) => value.set(16, readSchema)),
    downTo: get('downTo').or([], (value) => value.set(16, readSchema)),
    lossOk: get('lossOk').or(false, (value) => value.bool()),
    shared: get('shared').or(false, (value) => value.bool()),
    snapshot: get('snapshot').or('crash', (value) =>
      value.isText ? value.oneOf('crash', 'freeze') : readHook(value, isImage)
    ),
    retired: get('retired').or([], (value) => value.set(64, (kind) => kind.text(64))),
    kinds: get('kinds').or(new Map(), readKinds)
  }
  const oneWay = get('oneWay').or(null, (value) => value.bool())
  if (oneWay === true) checkOneWay(rules, get('oneWay'), get('schema'))
  return oneWay === null ? rules : { ...rules, oneWay }
}

function checkOneWay(rules: StateRules, oneWay: Field, schema: Field): void {
  if (rules.class === 'none' || rules.class === 'snapshot') {
    const hint = 'use class "external" for a program that converts its own data'
    oneWay.fail(`cannot be used with class ${rules.class}`, hint)
  }
  if (schema.or(true, () => false)) {
    const hint = 'number the data format, and raise it with each change: "schema": 2, "from": [1]'
    oneWay.fail('requires state.schema', hint)
  }
}

function readSchema(field: Field): number {
  return field.integer(0, 0xffffffff)
}

function readKinds(field: Field): ReadonlyMap<string, Kind> {
  return new Map(
    field.entries(64).map(([name, value]) => {
      const get = value.object('is', 'count')
      const is = get('is').oneOf('durable', 'ephemeral', 'inPlace')
      const count = get('count').or('same', (rule) => rule.oneOf('same', 'atLeast', 'any'))
      return [name, { is, count }]
    })
  )
}

export function readMigrate(field: Field, isImage: boolean): OtaJson['migrate'] {
  const get = field.object('run', 'down', 'timeout')
  return {
    run: readHook(get('run'), isImage),
    down: get('down').or(null, (value) => readHook(value, isImage)),
    timeoutMs: get('timeout').or(600_000, (value) => value.seconds(1, DAY_S))
  }
}

/** Reads the hook that counts the items in the app's state. */
export function readCheck(field: Field, isImage: boolean): Hook {
  const get = field.object('run', 'timeout')
  const timeoutMs = get('timeout').or(60_000, (value) => value.seconds(1, DAY_S))
  return { run: readHook(get('run'), isImage), timeoutMs }
}

export function readRelease(field: Field, isImage: boolean): Hook {
  if (!field.isObject) {
    field.fail('expected an object', 'for example: { "run": ["python3", "manage.py", "migrate"] }')
  }
  const get = field.object('run', 'timeout')
  const timeoutMs = get('timeout').or(600_000, (value) => value.seconds(1, DAY_S))
  return { run: readStart(get('run'), { ports: [], isImage }), timeoutMs }
}

export function readPersist(field: Field): Persist {
  if (!field.isObject) {
    field.fail('expected an object', 'for example: { "folders": ["uploads"], "files": ["app.db"] }')
  }
  const get = field.object('folders', 'files')
  const folders = get('folders').or([], (value) => value.set(64, readPersistentPath))
  const files = get('files').or([], (value) => value.set(64, readPersistentPath))
  const all = [...folders, ...files.flatMap(withSqliteFiles)]
  for (const [index, path] of all.entries()) {
    const outer = all.find((other, i) => i !== index && `${path}/`.startsWith(`${other}/`))
    if (outer === undefined) continue
    field.fail(`"${path}" is already covered`, "list it once; a file includes SQLite's journals")
  }
  return { folders, files }
}

export function readWritableFolders(
  field: Field,
  persist: Field,
  isImage: boolean
): readonly string[] {
  if (isImage) field.fail('cannot be used with an image', 'a container can write to its own files')
  if (field.isObject || field.isText) field.fail('expected a list', 'for example: ["tmp/cache"]')
  const paths = field.set(64, readPersistentPath)
  const { folders, files } = persist.or({ folders: [], files: [] }, readPersist)
  for (const [index, path] of paths.entries()) {
    const other = [...paths.slice(0, index), ...folders, ...files].find(
      (one) => `${path}/`.startsWith(`${one}/`) || one.startsWith(`${path}/`)
    )
    if (other === undefined) continue
    const hint = 'list each path once: data under "persist", and a cache under "writable"'
    field.fail(`"${path}" overlaps "${other}"`, hint)
  }
  return paths
}

export function readSharedFolder(field: Field): string {
  const text = field.text(512)
  const [, top = '', rest = ''] = /^(\{state\}\/|\/)?(.*)$/s.exec(text) ?? []
  if (rest === '' || rest === '{state}')
    field.fail(`"${text}" is not one folder`, 'to share all files, set handover.class to "overlap"')
  if (top !== '' && /(?:^|\/)\.{0,2}\/|(?:^|\/)\.\.?$/.test(rest))
    field.fail(`"${text}" has an empty name, "." or ".."`)
  return top + readPersistentPath(new Field(rest, field.path, field.file))
}

/** A name that leads to none of the app's data would leave the pause in place without a word. */
export function checkSharedFolders({ handover, persist }: OtaJson, field: Field): void {
  const unknown = handover.sharedFolders?.find(
    (path) =>
      !/^[/{]/.test(path) && !persist?.folders.some((one) => `${path}/`.startsWith(`${one}/`))
  )
  if (unknown === undefined) return
  field.fail(
    `the shared folder "${unknown}" is not in persist.folders`,
    'list it there too, or name a folder elsewhere as in "{state}/uploads" or "/srv/uploads"'
  )
}

function readPersistentPath(field: Field): string {
  const text = field.text(512)
  const path = text.replace(/^\.\//, '').replace(/\/$/, '')
  if (path.split('/').some((part) => ['', '.', '..'].includes(part) || part !== part.trim())) {
    const hint = 'use a relative path such as "uploads"; upgrades do not touch paths elsewhere'
    field.fail(`"${text}" is not a path inside the release folder`, hint)
  }
  if (/[*?[\]\\{}]/.test(path)) {
    field.fail(
      `"${text}" is not a plain path`,
      'use "/" between names, and no pattern or placeholder'
    )
  }
  if (/^(?:ota|params)\.json(?:\/|$)/.test(path)) field.fail(`"${text}" belongs to the release`)
  return path
}

/** A file, followed by those that SQLite would keep beside it. They are valid only together. */
export function withSqliteFiles(path: string): readonly string[] {
  return ['', '-wal', '-shm', '-journal'].map((suffix) => `${path}${suffix}`)
}
