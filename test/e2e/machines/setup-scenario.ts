/** Follows docs/servers.md under systemd, and checks what it promises. */
import assert from 'node:assert/strict'
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { decodeInviteFile } from '../../../lib/core/records/signer-exchange.ts'
import { fromLine } from '../../../lib/core/trust/z32-file.ts'
import { toHex } from '../../../lib/core/base/bytes.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { matchesOutput, readExamples } from '../../support/docs/markdown-examples.ts'
import { repoRoot } from '../../support/paths.ts'
import type { CaseContext } from '../install/matrix.ts'
import { networkFlags } from '../platforms/signer.ts'
import { Container } from './machine.ts'

const withKey = '--yes --passphrase-fd 3 3<passphrase'

function examples(source: string) {
  return readExamples(join(repoRoot, 'docs', source))
}

/** The output of a command that may fail, and then its exit code. */
async function attempt(machine: Container, command: string): Promise<string> {
  return await machine.sh(`${command} 2>&1 && echo exit 0 || echo exit $?`)
}

/** Runs the console blocks. Progress lines are not part of the documented output. */
async function follow(machine: Container, section: string): Promise<void> {
  for (const part of examples(`servers.md#${section}`)) {
    if (part.tag === 'block' && part.text.startsWith('cp ')) await machine.sh(part.text)
    if (part.tag !== 'shown') continue
    const command = part.command
      .replace(/^ota-publish release .*/, `$& ${withKey}`)
      .replace(/^ota-node setup .*/, '$& --no-progress')
    const text = await attempt(machine, `{ ${command}; }`)
    const [, output = '', exit] = /^([^]*?)\n?exit (\d+)$/.exec(text) ?? []
    assert.ok(matchesOutput(output, part.expected), `${command} printed:\n${text}`)
    assert.equal(exit !== '0', part.expected.includes('error:'), `${command} printed:\n${text}`)
  }
}

async function mainPid(machine: Container, name: string): Promise<string> {
  return await machine.sh(`systemctl show --value --property MainPID ota-node@${name}`)
}

async function checkRepeats(machine: Container, folder: string): Promise<void> {
  const pid = await mainPid(machine, 'demo')
  await machine.sh('mv demo.invite kept.invite; ota-node setup demo.invite --label ring=a')
  assert.equal(await mainPid(machine, 'demo'), pid, 'an unchanged service is not restarted')
  await machine.sh('systemctl restart ota-node@demo')
  assert.equal(await (await fetch('http://127.0.0.1:8080')).text(), 'version 1\n', 'ready')
  const status = await machine.untilStatus('ota-node status', 'the node', () => true)
  assert.deepEqual(status.labels, { site: 'berlin', ring: 'a' })
  const app = `/proc/${status.app?.pid}`
  assert.equal(await machine.sh(`stat -c %U ${app}/`), 'upswell-demo')
  const asApp = 'setpriv --reuid upswell-demo --regid upswell-demo --clear-groups'
  assert.match(await machine.sh(`${asApp} cat ${app}/environ`), /GREETING=hello/)
  assert.match(await attempt(machine, `${asApp} ota-node status`), /sudo\nexit 30$/)
  assert.match(await attempt(machine, `${asApp} ota-node setup`), /sudo\nexit 30$/)
  await machine.sh('mv kept.invite demo.invite')

  const line = readFileSync(join(folder, 'demo.invite'))
  const { seed } = decodeInviteFile(fromLine(line, 'demo.invite'))
  const forms = [line.toString().trim(), toZ32(seed), toHex(seed)].map((text) => `-e ${text}`)
  const search = `grep -rlF ${forms.join(' ')} /var/lib/upswell /etc/systemd/system`
  assert.equal(await attempt(machine, search), 'exit 1', "the invite's secret is not stored")
}

/** An app that fails without a variable, set up from standard input. */
async function checkFailures(machine: Container): Promise<void> {
  const setup = 'ota-node setup /dev/stdin --service mail --channel mail --slot 7 < demo.invite'
  assert.match(await machine.sh(setup), /mail: channel mail has no release yet/)
  await machine.sh(`cp -r worker mail
    sed -i '1i if (!process.env.QUEUE) throw new Error("no QUEUE")' mail/worker.cjs
    ota-publish release mail --channel mail --seeds 1 ${withKey}`)
  assert.match(await attempt(machine, setup), /\| Error: no QUEUE[^]*exit 20$/)
  assert.match(await machine.sh(`${setup} --env-file demo.env`), /mail: 1.1.0 is serving/)

  const unusable = 'ota-node setup demo.invite --service other --host 192.0.2.1'
  assert.match(await attempt(machine, unusable), /\| .*cannot listen on 192.0.2.1[^]*exit 20$/)
}

export async function setupScenario(
  context: CaseContext,
  { deb }: { readonly deb: string }
): Promise<void> {
  const { folder, log } = context
  copyFileSync(deb, join(folder, 'upswell.deb'))
  writeFileSync(join(folder, 'passphrase'), 'a test passphrase\n')
  const blocks = examples('getting-started.md').filter((part) => part.tag === 'block')
  const site = blocks.find(({ text }) => text.startsWith('mkdir -p site'))
  const machine = new Container(context)
  await machine.use(async () => {
    // With many slots, two services rarely draw the same one.
    const init = networkFlags('demo', 49_911).join(' ').replace('--slots 9', '--slots 1000')
    await machine.sh(`apt install --yes --no-install-recommends ./upswell.deb
${site?.text}
      ota-publish init --private ${init} ${withKey}
      ota-publish release site --alone ${withKey}
      systemd-run --setenv HOME=/root ota-publish seed`)
    await follow(machine, 'Set up a server')
    await checkRepeats(machine, folder)
    await follow(machine, 'Set up a server')
    await follow(machine, 'Remove a server')
    log('setup can be repeated, also without the invite, and the service can be removed')

    await follow(machine, 'Several apps on one server')
    const web = await machine.untilStatus('ota-node status --service demo', 'the node', () => true)
    assert.deepEqual([web.running?.label, web.app?.restarts], ['1.0.0', 0])
    log('web and worker run on one machine, and the worker is upgraded alone')

    await checkFailures(machine)
    log('setup says why an app or a node does not start')
  })
}
