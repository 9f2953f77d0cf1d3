/** The app of docs/production.md: a web process, a BullMQ worker and a report. */

const pool = (url = 'process.env.DATABASE_URL'): string =>
  `const db = new (require('pg').Pool)({ connectionString: ${url} })`
const connection = "connection: { host: '127.0.0.1' }"

const migrate = `${pool()}
db.query(\`create table if not exists visits (id serial);
  create table if not exists jobs (id serial, visit integer, finished boolean default false);
  create table if not exists reports (minute timestamptz)\`).then(() => db.end())`

const report = `${pool()}
db.query("insert into reports values (date_trunc('minute', now()))").then(() => db.end())`

/** Every fourth visit queues a job, which is tried until it succeeds. */
const server = (version: number): string => `${pool()}
const queue = new (require('bullmq').Queue)('mail', { ${connection} })
const options = { attempts: 1000, backoff: 20000, removeOnComplete: true }
async function visit() {
  const [{ id }] = (await db.query('insert into visits default values returning id')).rows
  if (id % 4 === 0) await queue.add('thanks', id, options)
}
require('node:http').createServer(({ url }, response) =>
  (url === '/health' ? db.query('select 1') : visit()).then(
    () => response.end('${version}'),
    () => response.writeHead(500).end()
  )
).listen(process.env.PORT, '127.0.0.1', () => console.log('shop ${version} is listening'))`

/** A job takes two seconds. Only the worker reads `JOBS_DATABASE_URL`. */
const worker = (isBroken: boolean): string =>
  `${pool('process.env.JOBS_DATABASE_URL ?? process.env.DATABASE_URL')}
const worker = new (require('bullmq').Worker)('mail', async ({ data }) => {
  ${isBroken ? 'data.order.total()' : ''}
  const [{ id }] = (await db.query('insert into jobs (visit) values ($1) returning id', [data])).rows
  await require('node:timers/promises').setTimeout(2000)
  await db.query('update jobs set finished = true where id = $1', [id])
}, { ${connection}, concurrency: 20 })
worker.on('failed', (job, error) => console.error(error))
process.on('SIGTERM', () => worker.close().then(() => db.end()))`

export function shopFiles(version: number, isWorkerBroken: boolean): Record<string, string> {
  return {
    'server.js': server(version),
    'worker.js': worker(isWorkerBroken),
    'report.js': report,
    'migrate.js': migrate,
    '.env': 'DATABASE_URL=postgres://localhost/development\n'
  }
}
