/** How each database server and its pooler are set up, started and stopped. */

export const data = '/srv/data'
export const password = 'secret'

export interface Server {
  readonly drivers: readonly string[]
  readonly port: number
  readonly socket: string
  /** Shell commands. `start` and `pooler` stay in the foreground. */
  readonly create: string
  readonly start: string
  readonly pooler: string
  /** Succeeds once the server answers. Its first run also creates the app's user and data. */
  readonly prepare: string
  /** Starts a server that does not finish loading its data. */
  readonly startLoading: string
  /** The signal with which a service manager stops it. */
  readonly stopSignal: NodeJS.Signals
  readonly queries: { readonly quick: string; readonly slow: string }
  /** By name, queries that fail through the application's own fault. */
  readonly mistakes: Readonly<Record<string, string>>
}

export const poolerPort = 7000

const sqlMistakes = {
  syntax: 'ALTER TABEL items ADD cents int',
  'duplicate-column': 'ALTER TABLE items ADD connect_timeout int',
  'duplicate-value': "INSERT INTO items (name) VALUES ('Connection refused')",
  'missing-table': "UPDATE jobs SET error = 'could not connect: ECONNREFUSED'"
}
const createItems = `CREATE TABLE IF NOT EXISTS items (name varchar(40) PRIMARY KEY, connect_timeout int);
  DELETE FROM items; INSERT INTO items (name) VALUES ('Connection refused')`

/** Only PostgreSQL has a pooler in Debian that passes every command on. The others get a TCP proxy. */
function haproxy(port: number): string {
  return `printf '%s\\n' 'listen db' 'bind 127.0.0.1:${poolerPort}' 'maxconn 200' 'timeout connect 1s' \\
    'timeout client 1h' 'timeout server 1h' 'server db 127.0.0.1:${port}' >haproxy.cfg
    exec haproxy -db -n 200 -f haproxy.cfg`
}

const postgresBin = '/usr/lib/postgresql/15/bin'
const postgres = `exec ${postgresBin}/postgres -D db -k ${data} -c max_connections=200 -c fsync=off`
const mariadb = `mariadbd --no-defaults --datadir=${data}/db --socket=${data}/mysqld.sock --skip-name-resolve`
const redis = `exec redis-server --unixsocket ${data}/redis.sock --requirepass ${password} --rdbcompression no`
const mongod = `exec /srv/mongodb/bin/mongod --dbpath db --unixSocketPrefix ${data} --setParameter enableTestCommands=1`

export const servers: Readonly<Record<string, Server>> = {
  postgresql: {
    drivers: `python-psycopg2 python-psycopg python-pg8000 python-asyncpg python-sqlalchemy
      python-sqlalchemy-asyncpg python-django node-pg node-postgres node-knex node-sequelize
      node-typeorm java-postgresql java-hikari php-pdo-pgsql php-pgsql php-doctrine ruby-pg
      ruby-sequel ruby-activerecord`.split(/\s+/),
    port: 5432,
    socket: `${data}/.s.PGSQL.5432`,
    // Debian's pg8000 does not know SCRAM.
    create: `echo ${password} >password; ${postgresBin}/initdb -D db -U app -A md5 --pwfile password -E UTF8 --no-sync`,
    start: `rm -f db/postmaster.pid .s.PGSQL.5432.lock; ${postgres}`,
    // The two timeouts are a minute and two minutes by default.
    pooler: `echo '"app" "${password}"' >users; printf '%s\\n' '[databases]' 'shop = host=127.0.0.1' '[pgbouncer]' \\
      listen_addr=127.0.0.1 listen_port=${poolerPort} unix_socket_dir= auth_file=users default_pool_size=100 \\
      ignore_startup_parameters=extra_float_digits client_login_timeout=10 query_wait_timeout=10 >pgbouncer.ini
      exec pgbouncer pgbouncer.ini`,
    prepare: `export PGHOST=127.0.0.1 PGUSER=app PGPASSWORD=${password}; createdb shop; psql shop -c "${createItems}"`,
    startLoading: `touch db/recovery.signal; ${postgres} -c 'restore_command=sleep 600'`,
    stopSignal: 'SIGINT',
    queries: { quick: 'SELECT 1', slow: 'SELECT pg_sleep(600)' },
    mistakes: {
      ...sqlMistakes,
      cancelled: 'SELECT pg_cancel_backend(pg_backend_pid()), pg_sleep(1)'
    }
  },
  mariadb: {
    drivers:
      `python-pymysql python-mysqlclient python-aiomysql node-mysql2 node-mariadb java-mariadb
      php-pdo-mysql php-mysqli php-laravel ruby-mysql2 ruby-activerecord-mysql2`.split(/\s+/),
    port: 3306,
    socket: `${data}/mysqld.sock`,
    create: `mariadb-install-db --no-defaults --datadir=${data}/db --auth-root-authentication-method=normal --skip-test-db`,
    start: `exec ${mariadb}`,
    pooler: haproxy(3306),
    prepare: `mariadb --no-defaults -S mysqld.sock -u root -e "CREATE DATABASE IF NOT EXISTS shop; USE shop;
      GRANT ALL ON *.* TO app IDENTIFIED BY '${password}'; ${createItems}"`,
    // It listens, and then waits for the pipe. During a recovery from a crash, it does not listen yet.
    startLoading: `mkfifo init.sql; exec ${mariadb} --init-file=${data}/init.sql`,
    stopSignal: 'SIGTERM',
    queries: { quick: 'SELECT 1', slow: 'SELECT SLEEP(600)' },
    mistakes: {
      ...sqlMistakes,
      cancelled: 'SET STATEMENT max_statement_time=0.1 FOR SELECT SLEEP(5) FROM items'
    }
  },
  redis: {
    drivers: 'python-redis node-ioredis node-redis php-phpredis php-predis ruby-redis'.split(' '),
    port: 6379,
    socket: `${data}/redis.sock`,
    create: 'true',
    start: redis,
    pooler: haproxy(6379),
    prepare: `redis-cli -e -a ${password} eval "for i = 1, 9000 do redis.call('set', i, string.rep('x', 1024)) end
      redis.call('set', 'name', 'x')" 0 && redis-cli -e -a ${password} save`,
    startLoading: `${redis} --key-load-delay 50000 --loading-process-events-interval-bytes 1024`,
    stopSignal: 'SIGTERM',
    queries: { quick: 'GET name', slow: 'BLPOP jobs 600' },
    mistakes: { syntax: 'SET name x connect_timeout', 'wrong-type': 'LPUSH name x' }
  },
  mongodb: {
    drivers: 'python-pymongo node-mongodb node-mongoose java-mongodb php-mongodb ruby-mongo'.split(
      ' '
    ),
    port: 27_017,
    socket: `${data}/mongodb-27017.sock`,
    create: 'mkdir db',
    start: mongod,
    pooler: haproxy(27_017),
    prepare: `/usr/bin/python3 -c 'import pymongo; pymongo.MongoClient().admin.items.find_one()'`,
    // A member of a replica set listens before it has its data. A single server does not.
    startLoading: `${mongod} --replSet shop`,
    stopSignal: 'SIGTERM',
    queries: { quick: '{"find":"items"}', slow: '{"sleep":1,"secs":600,"lock":"none"}' },
    mistakes: {
      syntax: '{"find":"items","filter":{"$connectTimeout":1}}',
      'missing-table': '{"collMod":"jobs"}',
      cancelled: '{"sleep":1,"secs":5,"lock":"none","maxTimeMS":100}'
    }
  }
}
