/** Suggests settings for a Laravel project. */
import type { AppFolder } from '../app-folder.ts'
import { applicableNotes, guessOf, webPort, type Guess } from '../guess.ts'
import { findHealthPath, healthCheck } from './health.ts'
import { withWorkers, type Workers } from '../workers.ts'

/** An indented route is inside a group, which may give it a prefix. */
const topRoute = /^Route::get\( *['"]([^'"\n]*)['"]/gm
const builtInRoute = /^ *health: *['"](\/[\w/-]*)['"]/m
const serve = ['php', 'artisan', 'serve', '--no-reload', '--port', '${PORT}']
const migrate = ['php', 'artisan', 'migrate', '--force']
const production = {
  APP_ENV: 'production',
  // The errors of failed jobs would otherwise go to a file, where nodes do not count them.
  LOG_CHANNEL: 'stderr'
}
const storageFolders = ['app', 'framework/cache', 'framework/sessions', 'logs']
/** If these persisted, a release would run with the packages, routes or views of another. */
const writable = ['bootstrap/cache', 'storage/framework/views']

/** Returns null if the folder is not a Laravel project. Keeps the commands of its Procfile. */
export async function guessLaravel(
  folder: AppFolder,
  procfile: Guess | null
): Promise<Guess | null> {
  if (!(await folder.isFile('artisan'))) return null
  const commands = procfile ?? guessOf(serve, { port: webPort, release: migrate })
  const base = withWorkers(commands, await findWorkers(folder))
  const needsBuildpack = base.start.join(' ').includes('heroku-php-')
  const start = needsBuildpack ? serve : base.start
  const hasPackageList = await folder.has('bootstrap/cache/packages.php')
  const sqliteFile = 'database/database.sqlite'
  const isSqlite = await folder.has(sqliteFile)
  const notes = applicableNotes({
    "The Procfile's web command needs Heroku's buildpack, and has been replaced.": needsBuildpack,
    '"artisan serve" is a development server. For production, start Octane or FrankenPHP.': start
      .join(' ')
      .includes('artisan serve'),
    'Nodes install no packages. If the app has its own, run "composer install --no-dev" and ask for this suggestion again.':
      !hasPackageList,
    'Run "php artisan config:clear": the cached configuration has the paths and variables of this machine.':
      await folder.has('bootstrap/cache/config.php'),
    'Run "npm run build", and ask for this suggestion again.':
      (await folder.packageJson()).scripts.has('build') && !(await folder.has('public/build')),
    [`The link of "artisan storage:link" cannot be published. For public uploads, add public/storage to "persist", and make public_path('storage') the root of the public disk.`]:
      (await folder.text('config/filesystems.php')).includes('app/public'),
    'Set APP_KEY and the other secrets with "ota-publish env import".': true,
    'Each node keeps its own storage folder.': true,
    'Each node keeps its own SQLite database.': isSqlite
  })
  const folders = storageFolders.map((name) => `storage/${name}`)
  return {
    ...base,
    start,
    env: { ...production, ...base.env },
    ...healthCheck(await healthPath(folder)),
    persist: { folders, ...(isSqlite && { files: [sqliteFile] }) },
    sharedFolders: ['storage/app', 'storage/framework/sessions'],
    writable,
    data: isSqlite ? 'folder' : 'remote',
    notes: [...base.notes, ...notes]
  }
}

/** Since Laravel 11, jobs go to the database by default, where they wait for a worker. */
async function findWorkers(folder: AppFolder): Promise<Workers> {
  const queue = /['"]default['"] *=>.*['"](\w+)['"]/.exec(
    await folder.text('config/queue.php')
  )?.[1]
  const setup = await folder.text('bootstrap/app.php')
  const isQueued = queue === undefined ? setup.includes('Application::configure') : queue !== 'sync'
  const hasHorizon = await folder.has('config/horizon.php')
  const hasJobs =
    isQueued || hasHorizon || /^QUEUE_CONNECTION=(?!sync)/m.test(await folder.text('.env.example'))
  const sources = [
    setup,
    await folder.text('routes/console.php'),
    await folder.text('app/Console/Kernel.php')
  ]
  return {
    ...(hasJobs && {
      worker: { start: ['php', 'artisan', hasHorizon ? 'horizon' : 'queue:work'] }
    }),
    ...(/^[ \t]*(?:Schedule::|\$schedule->)/m.test(sources.join('\n')) && {
      scheduler: { start: ['php', 'artisan', 'schedule:run'], schedule: '* * * * *' }
    })
  }
}

async function healthPath(folder: AppFolder): Promise<string | undefined> {
  const setup = await folder.text('bootstrap/app.php')
  // Such an app refuses a probe that does not name its host.
  if (setup.includes('trustHosts(')) return undefined
  return (
    builtInRoute.exec(setup)?.[1] ?? findHealthPath(await folder.text('routes/web.php'), topRoute)
  )
}
