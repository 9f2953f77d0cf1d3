import test from 'brittle'
import { networkFiles } from '../../../lib/host/container/bundle.ts'

const resolvConf = [
  '# generated',
  ...['127.0.0.53', '::1', '127.0.0.1', '192.0.2.53'].map((address) => `nameserver ${address}`),
  'search shop.test',
  'options ndots:2',
  ''
].join('\n')
const host = { resolvConf, hosts: '127.0.1.1 web1.test web1\n192.0.2.9 db.test' }

test("a container in the node's network resolves names as the host does", (t) => {
  const files = networkFiles('web1', { ...host, address: null })
  t.is(files['resolv.conf'], resolvConf)
  t.ok(/^127\.0\.0\.1 host\.docker\.internal /m.test(String(files['hosts'])))
})

test("a container with its own network reaches the host's loopback through slirp4netns", (t) => {
  const files = networkFiles('web1', { ...host, address: '169.254.64.5' })
  const servers = 'nameserver 10.213.236.3\nnameserver 192.0.2.53\n'
  t.is(files['resolv.conf'], `${servers}search shop.test\noptions ndots:2\n`)
  t.ok(/^10\.213\.236\.2 host\.docker\.internal /m.test(String(files['hosts'])))
  t.alike(files['hosts']?.match(/^.* web1$/gm), ['169.254.64.5 web1'], 'the proxy reaches its name')
  t.ok(/^192\.0\.2\.9 db\.test$/m.test(String(files['hosts'])))
})
