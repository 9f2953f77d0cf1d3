/**
 * Pastes docs/run-a-node.md under systemd, with Debian's litecoind on ports of its operator's choice: a
 * take-over, a release that damages the data as it converts it, its fix, and restores from the backup.
 */
import assert from 'node:assert/strict'
import { appendFileSync, cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { matchesOutput, readExamples } from '../../support/docs/markdown-examples.ts'
import { asExcerpt } from '../../support/docs/people.ts'
import { repoRoot } from '../../support/paths.ts'
import type { CaseContext } from '../install/matrix.ts'
import { until } from '../platforms/foreign-node.ts'
import { networkFlags } from '../platforms/signer.ts'
import { operatorDownloads } from './debian.ts'
import { Container } from './machine.ts'
import { installWorkingTree, workingTreeMounts } from './seeder-scenario.ts'

const withKey = '--yes --passphrase-fd 3 3<passphrase'
const ownSettings = 'var/lib/upswell/litecoin/ota-node.toml.d/10-own.toml'
const chainSettings = 'chain=regtest\\n[regtest]\\nrpcport=29443\\ndisablewallet=1\\n'
const ownFlags = '-port=29444 -txindex'

class Operator {
  readonly #machine: Container
  readonly #folder: string
  /** The words that the page has its reader replace. A follower would wait for members, so it has an invite. */
  readonly words = { JOIN: '/mnt/chain.invite', BACKUP: '' }

  constructor(machine: Container, folder: string) {
    this.#machine = machine
    this.#folder = folder
  }

  /** Runs a command line in the operator's login shell. */
  async type(command: string): Promise<string> {
    writeFileSync(join(this.#folder, 'typed.sh'), command)
    return await this.#machine.sh('su --login ops --command "$(cat typed.sh)" 2>&1 </dev/null')
  }

  /** Types a section's commands and checks their output. Its settings go to the operator's file. */
  async follow(section: string): Promise<string> {
    const parts = readExamples(join(repoRoot, 'docs', `run-a-node.md#${section}`))
    assert.ok(parts.length > 0, `"${section}" has no examples`)
    let output = ''
    for (const part of parts) {
      if (part.tag === 'block') this.configure(part.text)
      if (part.tag !== 'shown') continue
      const { JOIN, BACKUP } = this.words
      const command = part.command.replace('JOIN', JOIN).replace('BACKUP', BACKUP)
      // The page says in words to run these as root, and to wait for the program's exit.
      output = await this.type(command.startsWith('ota-node ') ? `sudo ${command}` : command)
      assert.ok(matchesOutput(output, asExcerpt(part.expected)), `${command}\n${output}`)
      if (command.includes('--level stage')) await this.#untilDownloaded()
      if (/^(?:litecoin-cli stop|ota-node quit)$/.test(command)) await this.untilExited()
    }
    return output
  }

  configure(toml: string): void {
    appendFileSync(join(this.#machine.root, ownSettings), `${toml}\n`)
  }

  async #untilDownloaded(): Promise<void> {
    await this.#machine.untilStatus(
      'ota-node status',
      'the download',
      ({ state }) => state === 'waiting'
    )
  }

  async untilExited(): Promise<void> {
    const count = 'readlink /proc/[0-9]*/exe | grep -c /litecoind || true'
    await until('the exit of litecoind', async () => (await this.#machine.sh(count)) === '0')
  }

  async untilServing(version: string): Promise<void> {
    await this.#machine.untilStatus(
      'ota-node status',
      `${version} to serve`,
      ({ running, app }) => running?.label === version && app?.health === 'well'
    )
  }

  async tip(): Promise<string> {
    return await this.type('sudo ota-node exec sh cli.sh getbestblockhash')
  }

  /** Oldest first. */
  async backups(): Promise<readonly string[]> {
    return (await this.type('ls ~/litecoin-*.tgz')).split('\n')
  }

  async restore(backup: string | undefined, version: string): Promise<void> {
    this.words.BACKUP = backup ?? assert.fail('there is no backup')
    await this.follow('Restore a backup')
    await this.untilServing(version)
  }
}

interface Version {
  readonly version: string
  /** The format to which it converts the data. It refuses a later one. */
  readonly schema: number
  readonly losesChain?: boolean
  readonly flags?: string
}

async function release(machine: Container, folder: string, one: Version): Promise<void> {
  const { version, schema, losesChain = false, flags = '--seeds 1' } = one
  const build = join(folder, 'build')
  cpSync(join(repoRoot, 'fixtures/examples/litecoind'), build, { recursive: true })
  const read = (name: string): string => readFileSync(join(build, name), 'utf8')
  const conversion = schema === 0 ? {} : { schema, from: [schema - 1], oneWay: true }
  const state = { class: 'external', ...conversion }
  // The chain gets no further blocks, and no other member could test the node.
  const {
    metrics: _metrics,
    verify: _verify,
    ...ota
  } = JSON.parse(read('ota.json')) as Record<string, unknown>
  const handover = { warm: 0, observe: 2 }
  writeFileSync(join(build, 'ota.json'), JSON.stringify({ ...ota, version, state, handover }))
  const damage = losesChain ? 'rm -r "$DATADIR/regtest";' : ''
  const convert = `format=$(cat "$DATADIR/format" 2>/dev/null || echo 0)
if [ "$format" -gt ${schema} ]; then echo "unknown data format $format" >&2; exit 1; fi
if [ "$format" -lt ${schema} ]; then ${damage} echo ${schema} >"$DATADIR/format"; fi
`
  writeFileSync(join(build, 'start.sh'), convert + read('start.sh'))
  await machine.sh(`ota-publish release build --plan fast ${flags} ${withKey}`)
}

/** The page's commands name no peer, and the machine has no DHT. */
async function foundNetwork(machine: Container, folder: string): Promise<void> {
  const init = networkFlags('chain', 49_911).join(' ')
  await machine.sh(`ota-publish init ${init} ${withKey}`)
  await release(machine, folder, { version: '1.0.0', schema: 0, flags: '--alone' })
  await machine.sh('systemd-run --unit seed --setenv HOME=/root ota-publish seed')
  const address = /127\.0\.0\.1:49911#\w+/
  await until('the seeder', async () => address.test(await machine.sh('journalctl -u seed')))
  const [peer] = address.exec(await machine.sh('journalctl -u seed')) ?? []
  const settings = ['BOOTSTRAP=none', 'HOST=127.0.0.1', `PEERS=${peer}`]
  await machine.sh(`mkdir /etc/systemd/system/ota-node@.service.d
    printf '[Service]\\nEnvironment=%s\\n' '${settings.map((one) => `OTA_NODE_SWARM_${one}`).join(' ')}' \\
      > /etc/systemd/system/ota-node@.service.d/network.conf`)
}

/** Returns the hash of the chain's last block. */
async function takeOver(operator: Operator): Promise<string> {
  await operator.type(`mkdir .litecoin; printf '${chainSettings}' > .litecoin/litecoin.conf
    litecoind -daemon ${ownFlags}; litecoin-cli -rpcwait generatetodescriptor 150 'raw(51)'`)
  const tip = await operator.type('litecoin-cli getbestblockhash')
  await operator.follow('Take over as a service')
  assert.equal(await operator.tip(), tip)
  assert.match(await operator.type('ss -Hltn'), /:29444 /)
  assert.equal(await operator.follow("Use the program's own commands"), '150')
  await operator.follow('Check the node')
  assert.doesNotMatch(await operator.type('sudo ota-node status'), /^level/m)
  await operator.follow('Back up the data')
  await operator.type('sudo ota-node setup')
  return tip
}

async function play(machine: Container, { folder, log }: CaseContext): Promise<void> {
  await machine.sh(`${installWorkingTree}
    apt-get install --yes --no-install-recommends iproute2 litecoind sudo
    useradd --create-home --shell /bin/bash ops; chmod 700 /home/ops
    echo 'ops ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/ops
    echo "127.0.0.1 $(cat /proc/sys/kernel/hostname)" >> /etc/hosts`)
  const operator = new Operator(machine, folder)
  await foundNetwork(machine, folder)
  const tip = await takeOver(operator)
  log('the service has taken over the chain, and upgrades automatically')

  await release(machine, folder, { version: '1.1.0', schema: 1, losesChain: true })
  await operator.untilServing('1.1.0')
  assert.notEqual(await operator.tip(), tip, 'the conversion has lost the chain')
  await machine.sh(`ota-publish abort 1.1.0 --reason 'it loses the chain' ${withKey}`)
  await release(machine, folder, { version: '1.1.1', schema: 1, flags: '--wait --timeout 8m' })
  await operator.untilServing('1.1.1')
  const backups = await operator.backups()
  assert.equal(backups.length, 2)
  await operator.restore(backups[0], '1.1.1')
  assert.equal(await operator.tip(), tip)
  log('the backup has outlived a bad conversion and its fix, and is restored')

  operator.configure('[policy]\napprove = "major"')
  await operator.type('sudo ota-node setup')
  await release(machine, folder, { version: '2.0.0', schema: 2, losesChain: true })
  await machine.untilStatus(
    'ota-node status',
    'the major version to wait',
    ({ state, awaitsApproval }) => state === 'waiting' && awaitsApproval?.label === '2.0.0'
  )
  await operator.type('sudo ota-node apply')
  await operator.untilServing('2.0.0')
  const answer = await operator.type('sudo ota-node rollback --accept-loss; test $? = 20')
  assert.match(answer, /restore the data from a backup now/)
  await operator.restore((await operator.backups()).at(-1), '1.1.1')
  assert.equal(await operator.tip(), tip)
  log('an approved major version is rolled back, and its backup restored')

  await operator.follow('Stay in control')
  await operator.type('sudo ota-node uninstall --now; sudo chown -R ops: /srv/litecoin')
  await operator.untilExited()
  await operator.type(`litecoind -daemon ${ownFlags}`)
  assert.equal(await operator.type('litecoin-cli -rpcwait getbestblockhash'), tip)
  log('the operator has left with the whole chain')
}

export async function operatorScenario(context: CaseContext): Promise<void> {
  const machine = new Container(context, workingTreeMounts)
  machine.addDownloads(operatorDownloads())
  await machine.use(async () => await play(machine, context))
}
