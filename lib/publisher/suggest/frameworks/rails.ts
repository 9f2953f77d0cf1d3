/** Suggests settings for a Rails project. */
import type { AppFolder } from '../app-folder.ts'
import { applicableNotes, guessOf, webPort, type Guess, type ProcessGuess } from '../guess.ts'
import { findHealthPath, healthCheck } from './health.ts'
import { withWorkers, type Workers } from '../workers.ts'

/** A route with more indentation is inside a block, which may give it a prefix. */
const topRoute = /^ {0,2}get[ (]+['"]([^'"\n]*)['"]/gm
const serverCommand = /\brails (?:server|s)(?= |$)/
const production = {
  RAILS_ENV: 'production',
  RACK_ENV: 'production',
  RAILS_LOG_TO_STDOUT: '1',
  RAILS_SERVE_STATIC_FILES: '1'
}
const persistentFolders = ['log', 'storage', 'tmp/pids', 'tmp/sockets']
/** By the name of its Active Job adapter, the worker of each queue. */
const queues = new Map<string, ProcessGuess>([
  ['solid_queue', { start: ['bin/jobs'] }],
  ['sidekiq', { start: ['bundle', 'exec', 'sidekiq'] }],
  ['good_job', { start: ['bundle', 'exec', 'good_job', 'start'] }],
  ['delayed_job', { start: ['bin/rails', 'jobs:work'] }],
  ['resque', { start: ['bin/rails', 'environment', 'resque:work'], env: { QUEUE: '*' } }],
  ['que', { start: ['bundle', 'exec', 'que'] }],
  ['shoryuken', { start: ['bundle', 'exec', 'shoryuken', '-R', '-C', 'config/shoryuken.yml'] }]
])
const thruster = /(?<=^| )(?:\.\/)?(?:bin\/)?thrust(?: |$)/

/** Returns null if the folder is not a Rails project. Keeps the commands of its Procfile. */
export async function guessRails(folder: AppFolder, procfile: Guess | null): Promise<Guess | null> {
  const application = await folder.text('config/application.rb')
  const hasRails = application.includes('Rails::Application') || (await folder.has('bin/rails'))
  if (!hasRails) return null
  const settings = `${application}\n${await folder.text('config/environments/production.rb')}`
  const database = (await folder.text('config/database.yml')).replaceAll(/#.*/g, '')
  const commands = procfile ?? (await defaultCommands(folder, database !== ''))
  const base = withWorkers(commands, await findWorkers(folder, settings, commands))
  const isSqlite = /adapter: *sqlite3/.test(database)
  const sqliteFile = /\bdb\/production\.sqlite3\b/.exec(database)?.[0]
  const notes = applicableNotes({
    'Nodes install no gems. Install them on each node, or run "bundle config set --local deployment true" and "bundle install" here.':
      !(await folder.has('vendor/bundle')),
    'Run "bundle lock" first: Bundler cannot write Gemfile.lock on a node.':
      !(await folder.has('Gemfile.lock')),
    'Run "SECRET_KEY_BASE_DUMMY=1 RAILS_ENV=production bin/rails assets:precompile", and ask for this suggestion again.':
      (await folder.has('app/assets')) && !(await folder.has('public/assets')),
    'Add /tmp to .otaignore, so that the caches of this machine are not published.':
      (await folder.list('tmp/cache')).length > 0 &&
      !(await folder.text('.otaignore')).includes('tmp'),
    'Thruster is left out: it listens on HTTP_PORT and TARGET_PORT instead of PORT, so two versions cannot run side by side.':
      thruster.test(base.start.join(' ')),
    'Set SECRET_KEY_BASE or RAILS_MASTER_KEY with "ota-publish env set".': true,
    'Each node keeps its own storage folder.': true,
    'Each node keeps its own SQLite database.': isSqlite
  })
  return {
    ...base,
    start: withOwnPidFile(withoutThruster(base.start)),
    env: { ...production, ...base.env },
    ...healthCheck(findHealthPath(await folder.text('config/routes.rb'), topRoute), {
      hosts: /^ *config\.hosts *(?:<<|\+?=|\.push|\.concat)(.{0,200})/ms.exec(settings)?.[1],
      https:
        /^ *config\.force_ssl *=(?! *false)/m.test(settings) &&
        !/^ *config\.assume_ssl *= *true/m.test(settings)
    }),
    persist: {
      folders: persistentFolders,
      ...(sqliteFile !== undefined && { files: [sqliteFile] })
    },
    sharedFolders: ['storage'],
    // Bootsnap names its entries by absolute path, and never removes one.
    writable: ['tmp/cache'],
    data: isSqlite ? 'folder' : 'remote',
    notes: [...base.notes, ...notes]
  }
}

async function findWorkers(
  folder: AppFolder,
  settings: string,
  { env, startEnv }: Guess
): Promise<Workers> {
  const isInPuma =
    'SOLID_QUEUE_IN_PUMA' in { ...env, ...startEnv } ||
    /^plugin :solid_queue\s*$/m.test(await folder.text('config/puma.rb'))
  const chosen = [
    ...settings.matchAll(/^[ \t]*config\.active_job\.queue_adapter *= *[:'"](\w+)/gm)
  ].at(-1)?.[1]
  // These two are often used without Active Job.
  const name = chosen ?? /^gem ['"](sidekiq|resque)['"]/m.exec(await folder.text('Gemfile'))?.[1]
  const worker = queues.get(name ?? '')
  if (worker === undefined || isInPuma) return {}
  const lacksScript = name === 'solid_queue' && !(await folder.has('bin/jobs'))
  return { worker: lacksScript ? { start: ['bin/rails', 'solid_queue:start'] } : worker }
}

function withoutThruster(start: readonly string[]): readonly string[] {
  const rest = start.flatMap((word) =>
    thruster.test(word) ? word.replace(thruster, '') || [] : word
  )
  return rest.length > 0 ? rest : start
}

async function defaultCommands(folder: AppFolder, hasDatabase: boolean): Promise<Guess> {
  // The databases of Solid Queue, Cache and Cable have a schema file, and no migrations.
  const hasSchemas = (await folder.list('db')).some((path) => path.endsWith('_schema.rb'))
  return guessOf(['bin/rails', 'server', '-b', '127.0.0.1', '-p', '${PORT}'], {
    port: webPort,
    ...(hasDatabase && { release: ['bin/rails', hasSchemas ? 'db:prepare' : 'db:migrate'] })
  })
}

/** `rails server` refuses to start while the old version's process id is in its pid file. */
function withOwnPidFile(start: readonly string[]): readonly string[] {
  const command = start.join(' ')
  if (!serverCommand.test(command) || / (?:-P|--pid)/.test(command)) return start
  const option = ['--pid', 'tmp/pids/${PORT}.pid']
  return start[1] === '-c'
    ? start.map((word) => word.replace(serverCommand, (server) => [server, ...option].join(' ')))
    : [...start, ...option]
}
