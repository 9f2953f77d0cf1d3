/** Test images that are configured like the official ones. Each function writes an OCI layout. */
import { spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { debianWith, previousVersion } from './debian-layers.ts'
import { addLayer, configure, createLayout, writeFiles, writeLinks, type Files } from './layout.ts'

const env = 'PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

function output(program: string, argument: string): string {
  return spawnSync(program, [argument], { encoding: 'utf8' }).stdout
}

function accounts(name: string, id: number): Files {
  return {
    'etc/passwd': `root:x:0:0::/root:/bin/sh\n${name}:x:${id}:${id}::/nonexistent:/bin/false\n`,
    'etc/group': `root:x:0:\n${name}:x:${id}:\n`
  }
}

/** The part of the nginx image that needs the network. */
export function nginxPackages(libssl: 'previous' | 'newest'): string {
  return libssl === 'newest'
    ? debianWith('nginx', () => ['nginx'])
    : debianWith('nginx-previous-libssl', () => ['nginx', previousVersion('libssl3')])
}

export function redisPackages(): string {
  return debianWith('redis', () => ['redis-server'])
}

/** Starts as root, listens on port 80 with Debian's configuration, and logs to its output. */
export function nginxImage(
  layout: string,
  files: Files = {},
  libssl: 'previous' | 'newest' = 'newest'
): void {
  fs.cpSync(nginxPackages(libssl), layout, { recursive: true })
  addLayer(layout, (root) => {
    writeFiles(root, { ...accounts('www-data', 33), 'var/www/html/index.html': 'ok\n', ...files })
    writeLinks(root, {
      'etc/nginx/sites-enabled/default': '/etc/nginx/sites-available/default',
      'var/log/nginx/access.log': '/dev/stdout',
      'var/log/nginx/error.log': '/dev/stderr'
    })
  })
  const cmd = ['nginx', '-g', 'daemon off;']
  configure(layout, { cmd, env, exposedports: '80/tcp', stopsignal: 'SIGQUIT' })
}

/** Runs as the user `redis` on port 6379, with its data in the volume `/data`. */
export function redisImage(layout: string, settings: readonly string[] = []): void {
  fs.cpSync(redisPackages(), layout, { recursive: true })
  addLayer(layout, (root) => {
    const lines = ['protected-mode no', 'appendonly yes', ...settings, '']
    writeFiles(root, {
      ...accounts('redis', 999),
      'etc/redis.conf': lines.join('\n'),
      'usr/local/bin/entrypoint.sh': '#!/bin/sh\nexec "$@"\n'
    })
    fs.mkdirSync(join(root, 'data'))
    fs.chownSync(join(root, 'data'), 999, 999)
  })
  configure(layout, {
    entrypoint: 'entrypoint.sh',
    cmd: ['redis-server', '/etc/redis.conf'],
    env,
    exposedports: '6379/tcp',
    user: 'redis',
    volume: '/data',
    workingdir: '/data'
  })
}

export const postgresPackages = (): string => debianWith('postgres', () => ['postgresql-15'])
export const pythonPackages = (): string => debianWith('python', () => ['python3-django'])
export const nodePackages = (): string => debianWith('node', () => ['nodejs', 'npm'])

/** Creates its database in the volume at the first start, and listens on port 5432. */
export function postgresImage(layout: string, files: Files = {}): void {
  const data = '/var/lib/postgresql/data'
  const start = `#!/bin/sh
[ -s ${data}/PG_VERSION ] || { initdb -A trust && echo 'host all all all trust' >> ${data}/pg_hba.conf; }
exec postgres -c 'listen_addresses=*'
`
  fs.cpSync(postgresPackages(), layout, { recursive: true })
  addLayer(layout, (root) => {
    writeFiles(root, { ...accounts('postgres', 999), 'usr/local/bin/start': start, ...files })
    for (const path of [data, 'var/run/postgresql']) {
      fs.mkdirSync(join(root, path), { recursive: true })
      fs.chownSync(join(root, path), 999, 999)
    }
    fs.chmodSync(join(root, data), 0o700)
  })
  configure(layout, {
    cmd: 'start',
    env: [`${env}:/usr/lib/postgresql/15/bin`, `PGDATA=${data}`],
    exposedports: '5432/tcp',
    stopsignal: 'SIGINT',
    user: 'postgres',
    volume: data
  })
}

/** Runs `cmd` in `/app` as root, with port 8000. */
export function appImage(layout: string, base: string, cmd: readonly string[], files: Files): void {
  fs.cpSync(base, layout, { recursive: true })
  addLayer(layout, (root) => writeFiles(root, { ...accounts('app', 1000), ...files }))
  configure(layout, { cmd, env, exposedports: '8000/tcp', workingdir: '/app' })
}

/** The host's BusyBox, serving `/www` on port 80 as the user `web`. It needs no download. */
export function busyboxImage(layout: string, files: Files = {}): void {
  createLayout(layout)
  addLayer(layout, (root) => {
    const libraries = output('ldd', '/bin/busybox').match(/\/\S+/g) ?? []
    for (const path of ['/bin/busybox', ...libraries]) {
      fs.cpSync(fs.realpathSync(path), join(root, path))
    }
    const commands = output('/bin/busybox', '--list').trim().split('\n')
    const links = commands.filter((name) => name !== 'busybox').map((name) => `bin/${name}`)
    writeLinks(root, Object.fromEntries(links.map((path) => [path, '/bin/busybox'])))
    writeFiles(root, { ...accounts('web', 1000), 'www/index.html': 'ok\n', ...files })
  })
  // As process 1, httpd would ignore the stop signal.
  const cmd = ['sh', '-c', 'trap exit TERM; httpd -f -p 80 -h /www & wait $!']
  configure(layout, { cmd, env, exposedports: '80/tcp', user: 'web' })
}
