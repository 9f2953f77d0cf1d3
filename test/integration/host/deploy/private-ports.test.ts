/** The warning about an app that listens beyond loopback on its private port. */
import { spawnSync } from 'node:child_process'
import test from 'brittle'

const isolated = ['--net', '--map-root-user']
const skip = spawnSync('unshare', [...isolated, 'ip', 'link', 'set', 'lo', 'up']).status !== 0
const source = new URL('../../../../lib/host/deploy/supervisor/listeners.js', import.meta.url)
const hosts = ['127.0.0.1', '127.0.0.9', '::1', '::ffff:127.0.0.1', '0.0.0.0', '::', '192.0.2.1']
const script = `
  import { once } from 'node:events'
  import { createServer } from 'node:net'
  import { Listeners } from '${source.href}'
  const ports = { closed: 8000 }
  for (const [index, host] of ${JSON.stringify(hosts)}.entries())
    await once(createServer().listen((ports[host] = 8001 + index), host).unref(), 'listening')
  new Listeners({}, (_, { text }) => console.log(text)).checkPrivatePorts('a', { ports })`

test('only ports that other machines can reach are reported', { skip }, (t) => {
  const setUp = 'ip link set lo up && ip address add 192.0.2.1/32 dev lo && exec "$@"'
  const node = [process.execPath, '--input-type=module', '-e', script]
  const { stdout, stderr } = spawnSync('unshare', [...isolated, 'sh', '-c', setUp, 'sh', ...node], {
    encoding: 'utf8'
  })
  t.alike(
    stdout.match(/(?<=private port )\d+ for ".*?"/g)?.slice(),
    ['8005 for "0.0.0.0"', '8006 for "::"', '8007 for "192.0.2.1"'],
    stderr
  )
})
