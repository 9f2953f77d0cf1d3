// A container's outbound connections and the firewall of a namespace that stands for the host.
import { execFile, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { promisify } from 'node:util'
import test, { type TestContext } from 'brittle'
import { hostAddress } from '../../../../lib/core/base/container-addresses.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { NetworkNamespace } from '../../../../lib/host/launcher/process/network.ts'
import { enterOwnNetwork } from '../../../support/own-network.ts'
import { until } from '../../../support/wait.ts'

const skip = !enterOwnNetwork(['busybox', 'ip', 'iptables-legacy', 'nft', 'slirp4netns', 'ss'])
const options = { skip, timeout: 180_000 }
const [allowed, denied, excepted] = ['10.0.0.1', '10.0.1.1', '10.0.1.2']
const sh = (script: string): string =>
  execFileSync('sh', ['-ec', script], { encoding: 'utf8', stdio: 'pipe' })
const clear = `nft flush ruleset; printf '*filter\\n:FORWARD ACCEPT\\nCOMMIT\\n' | iptables-legacy-restore
  echo 0 > /proc/sys/net/ipv4/ip_forward`
if (!skip) for (const host of [allowed, denied, excepted]) sh(`ip address add ${host} dev lo`)

/** The host echoes on port 7001 of each address. */
async function openNetwork(t: TestContext, everyMs = 3_600_000) {
  const server = createServer((socket) => socket.on('error', noop).pipe(socket)).listen(7001)
  const network = await NetworkNamespace.create({ hostPorts: [7001] })
  if (typeof network === 'string') throw new Error(network)
  t.teardown(() => {
    network.close()
    server.close()
    sh(clear)
  })
  const reports: string[] = []
  const [program = '', ...args] = network.enter
  const inside = async (script: string): Promise<string> =>
    (await promisify(execFile)(program, [...args, 'sh', '-c', `${script}; :`])).stdout
  return {
    reports,
    inside,
    watch: async () => await network.watch((text) => reports.push(text), everyMs),
    reaches: async (host: string) => (await inside(`echo a | busybox nc ${host} 7001`)) === 'a\n',
    connect: (host: string) => {
      const child = spawn(program, [...args, 'busybox', 'nc', host, '7001'])
      t.teardown(() => void child.kill())
      return async (): Promise<string> => {
        child.stdin.write('a')
        return String(await once(child.stdout, 'data'))
      }
    }
  }
}

const iptablesRules = (program: string): string => `${program}-restore <<END
*filter
:FORWARD DROP
:USER -
-A FORWARD -j USER
-A FORWARD -j REJECT
-A USER -m comment --comment "not -d ${allowed}" -p tcp -j REJECT --dport 7000:7000
-A USER -o eth0 -d ${allowed} -j REJECT
-A USER -d ${excepted} -p tcp -m multiport --dports 80,7001 -j RETURN
-A USER -d ${allowed} -j LOG
-A USER -d ${allowed} -j ACCEPT
-A USER ! -d 192.0.2.2 -j REJECT
-A USER -d 10.0.0.0/8 -j REJECT
COMMIT
END`

const nftRules = (family: string): string => `cat <<END | nft -f -
table ${family} filter {
  set banned { type ipv4_addr; }
  counter refused {}
  chain forward {
    type filter hook forward priority filter; policy drop;
    iif lo accept
    ct state vmap { established: accept, invalid: drop, new: jump user }
    reject
  }
  chain user {
    ip daddr @banned drop
    ip daddr != 192.0.2.2 reject comment "ip daddr ${allowed}"
    ip daddr { ${allowed}, ${excepted} } tcp dport 7001 accept
    ip daddr 10.0.0.0/8 counter name refused log prefix "a drop " reject
  }
}
END`

const firewalls = {
  iptables: iptablesRules('iptables-nft'),
  'iptables-legacy': iptablesRules('iptables-legacy'),
  'an inet table': nftRules('inet'),
  'an ip table': nftRules('ip')
}

for (const [name, rules] of Object.entries(firewalls)) {
  test(`only forward rules that deny an address apply: ${name}`, options, async (t) => {
    const { watch, reaches, reports } = await openNetwork(t)
    sh(rules)
    const before = sh('nft -s list ruleset 2>&1; iptables-legacy -S')
    await watch()
    const hosts = [allowed, excepted, hostAddress, denied]
    t.alike(await Promise.all(hosts.map(reaches)), [true, true, true, false])
    t.ok(reports.length === 1 && /subject to .*10\.0\.0\.0\/8/.test(reports.join()), reports.join())
    t.is(sh('nft -s list ruleset 2>&1; iptables-legacy -S'), before)
    t.is(sh('cat /proc/sys/net/ipv4/ip_forward'), '0\n')
  })
}

test('a change of rules spares an open connection, which gets keepalive', options, async (t) => {
  const { watch, reaches, connect } = await openNetwork(t, 200)
  sh(`iptables -A FORWARD -d ${allowed} -j REJECT`)
  await watch()
  const echo = connect(denied)
  t.alike([await echo(), await reaches(allowed)], ['a', false])
  sh(`nft flush ruleset; ${nftRules('inet')}`)
  await until(async () => !(await reaches(denied)), 200)
  t.alike([await echo(), await reaches(allowed)], ['a', true])
  await until(() => sh(`ss -Hto dst ${denied} dport 7001`).includes('keepalive'), 200)
})
