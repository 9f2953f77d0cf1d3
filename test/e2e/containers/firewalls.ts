/** Sets a node up on a Debian machine with each of three firewalls, and checks its container's network. */
import assert from 'node:assert/strict'
import { realpathSync, writeFileSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import { busyboxImage } from '../../support/host/images/images.ts'
import { repoRoot } from '../../support/paths.ts'
import { waitFor } from '../../support/wait.ts'
import type { CaseContext } from '../install/matrix.ts'
import { firewallDownloads } from '../machines/debian.ts'
import { Container } from '../machines/machine.ts'
import { networkFlags } from '../platforms/signer.ts'
import { farAddress, nearAddress, onFarMachine, withFarMachine } from './far-machine.ts'
import { output } from './podman.ts'

/** Further addresses of the far machine, which a forward rule and an outgoing rule deny. */
const [noForward, noOutput] = ['192.0.2.3', '192.0.2.4']
const innerAddress = '198.51.100.2'
const withKey = '--yes --passphrase-fd 3 3<passphrase'
const inApp = 'nsenter --target $(pidof httpd) --net --mount /bin/busybox'

/** The uplink loses large packets without a message, and the host has a second network. */
const topology = `
  for last in 3 4; do ip -n far address add 192.0.2.$last/24 dev uplink; done
  ip link set uplink mtu 1450
  ip -n far link set uplink gso_max_segs 1
  ip -n far route add default via ${nearAddress}
  ip netns add inner
  ip link add lan type veth peer name lan netns inner
  ip address add 198.51.100.1/24 dev lan
  ip link set lan up
  ip -n inner address add ${innerAddress}/24 dev lan
  ip -n inner link set lan up
  ip -n inner route add default via 198.51.100.1`

const dockerRules = `*filter
:FORWARD DROP
:DOCKER -
:DOCKER-USER -
-A FORWARD -j DOCKER-USER
-A FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A FORWARD -o docker0 -j DOCKER
-A FORWARD -i docker0 -j ACCEPT
-A DOCKER ! -i docker0 -o docker0 -j DROP
-A DOCKER-USER -d ${noForward} -j REJECT
-A DOCKER-USER -j RETURN
-A OUTPUT -d ${noOutput} -j REJECT
COMMIT
*nat
-A POSTROUTING -s 172.17.0.0/16 ! -o docker0 -j MASQUERADE
COMMIT
`

interface Firewall {
  readonly enable: string
  readonly reload: string
  readonly disable: string
}

const firewalls: Readonly<Record<string, Firewall>> = {
  ufw: {
    enable: `ufw allow 8080/tcp; ufw route deny to ${noForward}; ufw deny out to ${noOutput}
      ufw --force enable`,
    reload: 'ufw reload',
    disable: 'ufw disable; nft flush ruleset'
  },
  nftables: {
    enable: `echo 'add rule inet filter forward ip daddr ${noForward} drop
      add rule inet filter output ip daddr ${noOutput} reject' >> /etc/nftables.conf
      systemctl start nftables`,
    reload: 'systemctl reload nftables',
    disable: 'systemctl stop nftables'
  },
  'Docker-like rules': {
    enable: 'iptables-restore docker.rules; echo 1 > /proc/sys/net/ipv4/ip_forward',
    reload: 'iptables-restore docker.rules',
    disable: 'nft flush ruleset; echo 0 > /proc/sys/net/ipv4/ip_forward'
  }
}

const prepareMachine = `apt-get install --yes --no-install-recommends \\
    busybox iproute2 libatomic1 nftables runc slirp4netns ufw
  for name in ota-node ota-publish; do
    printf '#!/bin/sh\\nexec node /opt/upswell/dist/bin/%s.js "$@"\\n' $name > /usr/local/bin/$name
    chmod +x /usr/local/bin/$name
  done
  ota-publish init ${networkFlags('demo', 49_911).join(' ')} ${withKey}
  ota-publish release image --label 1 --plan fast --alone ${withKey}
  systemd-run --setenv HOME=/root /usr/local/bin/ota-publish seed`

/** Without counters, and without the settings of the links that containers come with. */
const hostState = `nft --stateless list ruleset; iptables-legacy-save | grep -v '^#' || :
  ip rule; ip -4 route show table all | grep -v -e upswell -e 10.213.236.129
  grep -rs . /proc/sys/net/core /proc/sys/net/ipv4 /proc/sys/net/ipv6 | grep -v /upswell | sort`

const otaJson = {
  ota: 1,
  name: 'demo',
  image: { isolated: true },
  listen: [{ name: 'http', default: '0.0.0.0:8080', containerPort: 80 }],
  handover: { class: 'overlap', proxy: 'bytes', warm: 1, observe: 1 },
  state: { class: 'none' }
}

const segments = async (): Promise<string> =>
  await output('ip', 'netns', 'exec', 'inner', 'grep', '^Tcp:', '/proc/net/snmp')

/** Whether a connection attempt of the far machine arrives in the host's other network. */
async function isRouter(): Promise<boolean> {
  const before = await segments()
  await output(...onFarMachine, 'sh', '-c', `timeout 2 busybox nc ${innerAddress} 9 || :`)
  return (await segments()) !== before
}

async function checkRules(machine: Container, state: string): Promise<void> {
  const download = async (prefix: string, host: string, seconds: number): Promise<string> =>
    await machine.sh(`timeout ${seconds} ${prefix} nc ${host} 7006 < /dev/null | wc -c`)
  assert.equal(await machine.sh(hostState), state)
  assert.equal(await isRouter(), false)
  assert.equal(await download(inApp, farAddress, 60), '2000000')
  assert.equal(await download('busybox', noForward, 60), '2000000')
  assert.equal(await download(inApp, noOutput, 3), '0')
  // A reload removes the rule for a moment, and the node may have looked just then.
  const isDenied = async (): Promise<boolean> => (await download(inApp, noForward, 3)) === '0'
  await waitFor('the forward rule to apply', isDenied)
  await output(...onFarMachine, 'busybox', 'wget', '-qO-', `http://${nearAddress}:8080/`)
}

const links = (): string => Object.keys(networkInterfaces()).join()

async function checkFirewall(machine: Container, firewall: Firewall): Promise<void> {
  await machine.sh(firewall.enable)
  const state = await machine.sh(hostState)
  await machine.sh(`ota-node setup demo.invite
    : > echoed
    exec > /dev/null 2>&1
    while echo; do sleep 0.2; done | ${inApp} nc ${farAddress} 7007 >> echoed &
    echo $! > client`)
  const size = async (): Promise<string> => await machine.sh('grep -cx "" echoed || :')
  const untilEchoed = async (): Promise<void> => {
    const before = await size()
    await waitFor('an echo', async () => (await size()) !== before, { everyMs: 200 })
  }
  await untilEchoed()
  await checkRules(machine, state)
  await machine.sh(firewall.reload)
  await untilEchoed()
  await checkRules(machine, state)
  await untilEchoed()
  await machine.sh('kill $(cat client); ota-node uninstall --now')
  await waitFor("the container's link to go", () => !links().includes('upswell'))
  assert.equal(await machine.sh(hostState), state)
  await machine.sh(firewall.disable)
}

/** A peer that vanishes sends no reset, and the container is only waiting. */
async function checkSilentPeer(machine: Container): Promise<void> {
  await machine.sh(`ota-node setup demo.invite
    exec > /dev/null 2>&1
    (${inApp} nc ${farAddress} 7007 -e /bin/busybox sh -c 'echo; read a; touch /tmp/open; cat' || :
      touch ended) &`)
  const holds = async (test: string): Promise<boolean> =>
    (await machine.sh(`${test} && echo yes || :`)) === 'yes'
  await waitFor('a connection', () => holds(`${inApp} test -e /tmp/open`), { everyMs: 200 })
  await output('ip', '-n', 'far', 'route', 'add', 'blackhole', nearAddress)
  await waitFor('it to fail', () => holds('test -e ended'), { timeoutMs: 300_000, everyMs: 1_000 })
}

export async function runFirewalls(context: CaseContext): Promise<void> {
  const { folder, log } = context
  busyboxImage(join(folder, 'image'), { 'www/index.html': 'ok' })
  writeFileSync(join(folder, 'image', 'ota.json'), JSON.stringify(otaJson))
  writeFileSync(join(folder, 'passphrase'), 'a test passphrase\n')
  writeFileSync(join(folder, 'docker.rules'), dockerRules)
  const mounts = { '/opt/upswell': repoRoot, '/usr/local/bin/node': realpathSync(process.execPath) }
  const machine = new Container(context, mounts)
  machine.addDownloads(firewallDownloads())
  machine.allowContainers()
  await withFarMachine(async () => {
    await output('sh', '-ec', topology)
    try {
      for (const isOn of [true, false]) {
        writeFileSync('/proc/sys/net/ipv4/ip_forward', isOn ? '1' : '0')
        assert.equal(await isRouter(), isOn)
      }
      await machine.use(async () => {
        await machine.sh(prepareMachine)
        for (const [name, firewall] of Object.entries(firewalls)) {
          await checkFirewall(machine, firewall)
          log(`${name}: the rules hold before and after a reload, and the host is unchanged`)
        }
        await checkSilentPeer(machine)
        log('an idle connection to a peer that has vanished fails')
      })
    } finally {
      await output('sh', '-ec', 'ip link delete lan; ip netns delete inner')
    }
  })
}
