// The decisions before a container starts: who may ask for it, its user and its first process.
import test from 'brittle'
import { appVariables, containerCommand } from '../../../../lib/host/container/helper.ts'
import { withInit } from '../../../../lib/host/container/bundle.ts'
import { signalNumber } from '../../../../lib/host/container/signals.ts'
import { resolveUser } from '../../../../lib/host/container/image-root.ts'
import { decodeAppFile, encodeAppFile } from '../../../../lib/host/launcher/fallback-start.ts'
import { containerViolation } from '../../../../lib/host/sandbox/privileges/launcher-policy.ts'
import { noLimits } from '../../../../lib/host/sandbox/privileges/limits.ts'

const image = { user: 'web', workdir: '/', volumes: ['/data'], stopSignal: 'SIGQUIT' }

test('a user is resolved in the image', (t) => {
  const files = {
    passwd: 'root:x:0:0::/root:/bin/sh\n# a comment\nweb:x:33:34::/var/www:/bin/false\n',
    group: 'root:x:0:\nweb:x:34:\nssl:x:101:mail,web\n'
  }
  const web = { uid: 33, gid: 34, groups: [101], home: '/var/www' }
  t.alike(resolveUser('', files), { uid: 0, gid: 0, groups: [], home: '/root' })
  t.alike(resolveUser('web', files), web)
  t.alike(resolveUser('33', files), web)
  t.alike(resolveUser('web:ssl', files), { ...web, gid: 101, groups: [] })
  t.alike(resolveUser('1001', files), { uid: 1001, gid: 0, groups: [], home: '/' })
  const none = { passwd: '', group: '' }
  t.alike(resolveUser('7:8', none), { uid: 7, gid: 8, groups: [], home: '/' })
  t.is(resolveUser('root', none).uid, 0)
  void t.exception(() => resolveUser('nobody', files), /no user "nobody" in its \/etc\/passwd/)
  void t.exception(() => resolveUser('web:none', files), /no group "none" in its \/etc\/group/)
  void t.exception(() => resolveUser('4294967295', files), /no user/)
})

function hasShell(program: string, env: Record<string, string>, ...paths: string[]): boolean {
  return withInit({ argv: [program], env }, (path) => paths.includes(path)).hasShell
}

test("the image's shell is the first process, unless that would change the app", (t) => {
  t.ok(hasShell('node', { A_1: '' }, '/bin/sh'))
  t.absent(hasShell('node', {}))
  t.absent(hasShell('node', { 'discovery.type': '' }, '/bin/sh'))
  t.absent(hasShell('/usr/bin/tini', {}, '/bin/sh'))
  t.absent(hasShell('/start.sh', {}, '/bin/sh', '/package/admin/s6-overlay'))
  t.is(withInit({ argv: ['app'], env: { LISTEN_FDS: '1' } }, () => false).env['LISTEN_PID'], '1')
  t.alike(['SIGQUIT', 'SIGRTMIN+3', 'SIGNONE'].map(signalNumber), [3, 37, 15])
})

function firstProcess(program: string, outlives: 'always' | 'unless-init'): string | undefined {
  return withInit({ argv: [program], env: {} }, (path) => path === '/bin/sh', outlives).argv[0]
}

test("a worker can signal the image's init, and a scheduled run outlives it", (t) => {
  t.is(firstProcess('dumb-init', 'unless-init'), 'dumb-init')
  t.is(firstProcess('dumb-init', 'always'), '/bin/sh')
  t.is(firstProcess('node', 'unless-init'), '/bin/sh')
})

test("no variable of the app reaches root's programs under its own name", (t) => {
  const env = { LD_PRELOAD: '/x.so', NODE_OPTIONS: '-r x', PATH: '/x', 'a.b': 'c=d\n' }
  const where = { home: '/h', name: 'a', release: 'r', state: null, configGroup: null }
  const job = { ...where, image, limits: noLimits, umask: 0, descriptors: 0 }
  const starter = containerCommand(job, ['app'], env).env
  t.alike(appVariables(starter), env)
  for (const [name, value] of Object.entries(env)) t.not(starter[name], value, name)
})

test("the launcher starts only containers of the home's releases and state", (t) => {
  const env = { LD_LIBRARY_PATH: '/opt/lib' }
  const request = { ...image, cwd: '/h/versions/r', release: 'r', gen: '0-1', argv: ['app'], env }
  t.is(containerViolation({ root: '/h' }, request), null)
  const changes = [
    { cwd: '/h/versions/other' },
    { cwd: '/h/versions/..', release: '..' },
    { cwd: '/h/versions/r/x', release: 'r/x' },
    { gen: '../keys' },
    { volumes: ['/data/../../..'] },
    { volumes: ['data'] },
    { argv: [] }
  ]
  for (const change of changes) {
    t.ok(containerViolation({ root: '/h' }, { ...request, ...change }), JSON.stringify(change))
  }
})

test('a stop signal may be a number or a real-time signal', (t) => {
  const names = ['SIG37', 'SIGRTMIN+3', 'SIGRTMAX-27', 'SIGRTMAX', 'SIG6', 'SIG0', 'SIG65']
  t.alike(names.map(signalNumber), [37, 37, 37, 64, 6, 15, 15])
})

test('the launcher remembers a container, to start it without a daemon', (t) => {
  const mounts = [{ source: '/srv', destination: '/a', isWritable: false }]
  const isolation = { hostPorts: [5432], capabilities: ['BPF'], devices: [], mounts, shmBytes: 1 }
  const container = { ...image, argv: ['app'], isolation }
  const command = { argv: ['/none'], env: {}, cwd: '/h', ports: [], signal: 'SIGTERM' } as const
  const order = { ...command, release: 'r', gen: '0-1', container }
  const text = encodeAppFile({ order, listens: [], ending: { drain: null, graceMs: 1 } })
  t.alike(decodeAppFile(text).order.container, container)
})
