/** Declares the sections of `ota.json` about the app's data. */
import type { Field } from './field.ts'
import {
  boolean,
  hookCommand,
  integer,
  oneOf,
  portlessCommand,
  seconds,
  section,
  set,
  Shape,
  table,
  text
} from './shape.ts'

const schemaNumber = integer(0, 0xffffffff)
const hookTime = seconds(1, 86_400)

const dataKind = section('dataKind', {
  // `ephemeral` data may be lost, and `inPlace` data must not be copied.
  is: oneOf('durable', 'ephemeral', 'inPlace'),
  // How the count of a durable kind may change in a migration.
  count: oneOf('same', 'atLeast', 'any').default('same')
})

const snapshotWord = oneOf('crash', 'freeze')
const snapshot = new Shape({ anyOf: [snapshotWord.schema, hookCommand.schema] }, (field, scope) =>
  (field.isText ? snapshotWord : hookCommand).read(field, scope)
)

export const state = section('state', {
  // What happens when `schema` changes. `none`: there is no state. `external`: the app manages its
  // own data. `append-only`: the new version must write what the old one can read. With these three
  // classes, a rollback changes only the code. `snapshot`: `migrate` writes the converted data to a
  // new folder. A rollback then runs `migrate.down` if `downTo` lists the old schema, or else
  // returns to the old data if `lossOk` is set. With neither, a rollback is impossible.
  class: oneOf('none', 'snapshot', 'append-only', 'external'),
  // Number of the data format. Versions with the same number share a state folder. Changing the
  // number makes the handover exclusive.
  schema: schemaNumber.default(0),
  // Schemas that this release can migrate from. A node whose data has another schema does not
  // install the release.
  from: set(16, schemaNumber).or([]),
  // The program converts its own data when `schema` changes, and earlier versions cannot read the
  // result. A node that has started it returns to another schema only if the program crashes or
  // does not start. Needs `schema`, and the class `external` or `append-only`.
  oneWay: boolean.optional().with({ default: false }),
  downTo: set(16, schemaNumber).or([]), // Schemas that this release can migrate back to.
  // A rollback may return to the data from before the migration, and lose what was written since.
  lossOk: boolean.default(false),
  shared: boolean.default(false), // Two versions may use the state at once.
  // How a shadow's copy is made: as after a power failure (`crash`), while the app is paused
  // (`freeze`), or by a command that copies `OTA_STATE_DIR` to `OTA_STATE_COPY`.
  snapshot: snapshot.default('crash'),
  // Kinds of data that earlier releases had, and that this release drops on purpose.
  retired: set(64, text(64)).or([]),
  // Up to 64 kinds of data to preserve, such as `{ "users": { "is": "durable" } }`. Kinds can be
  // added freely. A release is ineligible if it drops a kind without listing that kind in
  // `retired`, or makes a durable kind ephemeral.
  kinds: table(64, dataKind).orEmpty()
}).map((rules, field) => {
  if (rules.oneWay === true) checkOneWay(rules.class, field)
  return rules
})

function checkOneWay(stateClass: string, field: Field): void {
  if (stateClass === 'none' || stateClass === 'snapshot') {
    const hint = 'use class "external" for a program that converts its own data'
    field.refuse('oneWay', `cannot be used with class ${stateClass}`, hint)
  }
  const hint = 'number the data format, and raise it with each change: "schema": 2, "from": [1]'
  if (!field.has('schema')) field.refuse('oneWay', 'requires state.schema', hint)
}

export const migrate = section('migrate', {
  run: hookCommand, // What to run.
  down: hookCommand.orNull(), // The command that converts the state back, for a rollback.
  timeout: hookTime.default(600) // Time limit.
})

export const check = section('check', {
  run: hookCommand, // What to run.
  timeout: hookTime.default(60) // Time limit.
})

export const release = section('release', {
  run: portlessCommand, // What to run, with the path placeholders of `start`.
  timeout: hookTime.default(600) // Time limit.
}).hint('for example: { "run": ["python3", "manage.py", "migrate"] }')

const persistentPaths = set(64, text(512).with({ pattern: '^[^/]' }).map(cleanPersistentPath))

export const persist = section('persist', {
  folders: persistentPaths.or([]), // Folders, such as `uploads`.
  files: persistentPaths.or([]) // Files, each with SQLite's journals.
})
  .hint('for example: { "folders": ["uploads"], "files": ["app.db"] }')
  .map(({ folders, files }, field) => {
    const all = [...folders, ...files.flatMap(withSqliteFiles)]
    for (const [index, path] of all.entries()) {
      const outer = all.find((other, i) => i !== index && `${path}/`.startsWith(`${other}/`))
      if (outer === undefined) continue
      field.fail(`"${path}" is already covered`, "list it once; a file includes SQLite's journals")
    }
    return { folders, files }
  })

export const writable = new Shape(persistentPaths.schema, (field, scope) => {
  if (scope.isImage)
    field.fail('cannot be used with an image', 'a container can write to its own files')
  if (field.isObject || field.isText) field.fail('expected a list', 'for example: ["tmp/cache"]')
  return persistentPaths.read(field, scope)
})

export const sharedFolder = text(512).with({ minLength: 1 }).map(cleanSharedFolder)

function cleanSharedFolder(written: string, field: Field): string {
  const [, top = '', rest = ''] = /^(\{state\}\/|\/)?(.*)$/s.exec(written) ?? []
  if (rest === '' || rest === '{state}')
    field.fail(
      `"${written}" is not one folder`,
      'to share all files, set handover.class to "overlap"'
    )
  if (top !== '' && /(?:^|\/)\.{0,2}\/|(?:^|\/)\.\.?$/.test(rest))
    field.fail(`"${written}" has an empty name, "." or ".."`)
  return top + cleanPersistentPath(rest, field)
}

function cleanPersistentPath(written: string, field: Field): string {
  const path = written.replace(/^\.\//, '').replace(/\/$/, '')
  if (path.split('/').some((part) => ['', '.', '..'].includes(part) || part !== part.trim())) {
    const hint = 'use a relative path such as "uploads"; upgrades do not touch paths elsewhere'
    field.fail(`"${written}" is not a path inside the release folder`, hint)
  }
  if (/[*?[\]\\{}]/.test(path)) {
    field.fail(
      `"${written}" is not a plain path`,
      'use "/" between names, and no pattern or placeholder'
    )
  }
  if (/^(?:ota|params)\.json(?:\/|$)/.test(path)) field.fail(`"${written}" belongs to the release`)
  return path
}

/** A file, followed by those that SQLite would keep beside it. They are valid only together. */
export function withSqliteFiles(path: string): readonly string[] {
  return ['', '-wal', '-shm', '-journal'].map((suffix) => `${path}${suffix}`)
}
