/** Suggests settings for a Node project. */
import { filterAsync, type AppFolder } from '../app-folder.ts'
import { applicableNotes, type Guess, type ProcessGuess } from '../guess.ts'
import { installCommand } from '../package-manager.ts'
import { withWorkers } from '../workers.ts'
import { findHealthPath, healthCheck } from './health.ts'

/** The routes of a router are left out, because it may be mounted under a prefix. */
const topRoute =
  /(?:\b(?:app|server|fastify)\.get\(|\b(?:url|path|pathname) *===?) *['"](\/[^'"\n]*)['"]/g
const databaseClient = /"(?:pg|postgres|mysql2?|mongodb|mongoose|(?:io)?redis|bull(?:mq)?)" *:/
const workerScript = /^(?:start:)?(?:workers?|queue|jobs)(?::(?:start|prod|work))?$/
/** In order of preference. */
const migrationScripts = [
  'db:migrate:deploy',
  'db:migrate:prod',
  'migrate:deploy',
  'migrate:prod',
  'db:deploy',
  'db:migrate',
  'migrate:latest',
  'migrate:up',
  'migration:run',
  'migrate'
]
const scriptFile = /^[\w.][\w./-]*\.[cm]?[jt]s$/
const plainCommand = /^\w[\w-]*(?: [\w./:=@,+-]+)*$/

/** Adds what `package.json` tells. `isTrimmed`: the folder is a build with only some of the project. */
export async function withNodeProject(
  folder: AppFolder,
  guess: Guess,
  isTrimmed = false
): Promise<Guess> {
  const manifest = await folder.text('package.json')
  const { start, dependencies } = await folder.packageJson()
  const files = guess.start
    .join(' ')
    .replace(/\b(?:npm|yarn|pnpm) (?:run )?start$/, () => start ?? 'node server.js')
    .split(' ')
    .filter((word) => scriptFile.test(word))
  const sources = await Promise.all(files.map((path) => folder.text(path)))
  const health = healthCheck(findHealthPath(sources.join('\n'), topRoute))
  if (manifest === '') return { ...health, ...guess }
  const [missing] = await filterAsync(files, async (path) => !(await folder.has(path)))
  const notes = applicableNotes({
    [`${missing} is missing. Build the app before you release it.`]: missing !== undefined,
    [`Nodes install no packages. Run "${await installCommand(folder)}" here, so that the release has node_modules, and ask for this suggestion again.`]:
      dependencies.length > 0 && !(await folder.has('node_modules'))
  })
  const known: Guess = {
    ...health,
    ...guess,
    env: { NODE_ENV: 'production', ...guess.env },
    ...(databaseClient.test(manifest) && !manifest.includes('sqlite') && { data: 'remote' }),
    notes: [...guess.notes, ...notes]
  }
  return await withScripts(folder, known, isTrimmed)
}

/** Adds the scripts that run a worker and migrate the database. */
async function withScripts(folder: AppFolder, guess: Guess, isTrimmed: boolean): Promise<Guess> {
  const { scripts } = await folder.packageJson()
  const notes = [...guess.notes]
  const commandOf = async (name: string | undefined): Promise<ProcessGuess['start'] | null> => {
    const line = scripts.get(name ?? '')?.trim() ?? ''
    if (name === undefined || line === '') return null
    // This command is for development, and may reset the database.
    const command = /\bprisma migrate dev\b/.test(line) ? 'prisma migrate deploy' : line
    const lacking = await lackingFile(folder, command, isTrimmed)
    if (lacking === undefined)
      return plainCommand.test(command) ? command.split(' ') : ['npm', 'run', name]
    notes.push(
      `The script "${name}" is left out, since ${lacking} is missing. Add that and the packages that it needs, and ask for this suggestion again.`
    )
    return null
  }
  const workers = guess.processes
    ? []
    : [...scripts.keys()].filter((name) => workerScript.test(name))
  const worker = await commandOf(workers.find((name) => name.endsWith(':prod')) ?? workers[0])
  const migration = guess.release ? undefined : migrationScripts.find((name) => scripts.has(name))
  const release = await commandOf(migration)
  if ((guess.release ?? migration) === undefined && (await folder.has('prisma/migrations'))) {
    notes.push(
      'To migrate the database, add the script "db:migrate": "prisma migrate deploy", and ask for this suggestion again.'
    )
  }
  const isSeparate = worker !== null && worker.join(' ') !== guess.start.join(' ')
  return withWorkers(
    { ...guess, ...(release && { release }), notes },
    isSeparate ? { worker: { start: worker } } : {}
  )
}

async function lackingFile(
  folder: AppFolder,
  command: string,
  isTrimmed: boolean
): Promise<string | undefined> {
  const words = command.split(/ +/)
  const program = words.find((word) => !word.includes('=')) ?? ''
  const isPackage =
    isTrimmed || (await folder.json('package.json', 'devDependencies', program)) !== undefined
  const needed = words.filter((word) => scriptFile.test(word))
  if (isPackage && !/^(?:node|sh|bash)$|\//.test(program))
    needed.push(`node_modules/.bin/${program}`)
  return (await filterAsync(needed, async (path) => !(await folder.has(path))))[0]
}
