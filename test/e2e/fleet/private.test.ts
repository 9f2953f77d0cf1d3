// Five nodes of a private network, one of which is revoked during a rollout.
import test from 'brittle'
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createPublisher } from '../../../lib/publisher/api/publisher.ts'
import { decodeInviteFile } from '../../../lib/core/records/signer-exchange.ts'
import { treeSeedOf } from '../../../lib/core/trust/private/key-tree.ts'
import { toZ32, tryDecodeZ32 } from '../../../lib/core/trust/z32.ts'
import { useFastKeyDerivation } from '../../support/cli/in-process-cli.ts'
import {
  filesWith,
  PrivateTeam,
  secretName,
  secretText,
  unpackIn
} from '../../support/cli/private-team.ts'
import { SiteNode } from '../../support/daemon/damage/site.ts'
import { codeOf } from '../../support/error-code.ts'
import { reservePort } from '../../support/ports.ts'

useFastKeyDerivation()

/** One node at a time, so that the revocation lands in the middle. */
const plan = {
  policy: 1,
  plan: 'small',
  prefetch: '1s',
  gate: { checkpoints: ['1s', '2s', '4s', '30s', '60s'], settle: '1s', windowsOpen: '1s' }
}

async function runs(node: SiteNode, label: string): Promise<boolean> {
  const status = await node.status()
  return status?.running?.label === label && status.state === 'idle'
}

async function untilAllRun(nodes: readonly SiteNode[], label: string): Promise<void> {
  for (const node of nodes) await node.until(`release ${label}`, () => runs(node, label))
}

test(
  'a node revoked during a rollout cannot decrypt the next release',
  { timeout: 400_000 },
  async (t) => {
    const team = await PrivateTeam.create(t)
    await team.initSolo()
    await team.release('1')
    const network = { host: '127.0.0.1', port: await reservePort(), bootstrap: [] }
    const seeder = await createPublisher({ home: team.person('a').home, network }).seed()
    t.teardown(() => seeder.close())
    const nodes = [0, 1, 2, 3, 4].map((slot) => new SiteNode(team.file(`n${slot}`)))
    for (const [slot, node] of nodes.entries()) {
      t.teardown(() => node.stop())
      await node.must('join', team.file('first.invite'), '--slot', String(slot))
      await node.start({ peers: [seeder.address] })
    }
    await untilAllRun(nodes, '1')
    const file = decodeInviteFile(tryDecodeZ32(readFileSync(team.file('first.invite'), 'utf8'))!)
    rmSync(team.file('first.invite'))

    writeFileSync(team.file('plan.json'), JSON.stringify(plan))
    // Only the seeder announces a release, so its patches are on offer from the start.
    const publish = async (version: string, ...flags: string[]): Promise<string> => {
      team.writeSite(version)
      const args = ['file:site', '--nodes', '5', '--alone', ...flags]
      return String((await team.must('a', 'release', ...args))['release'])
    }
    await publish('2', '--plan', 'file:plan.json')
    const upgraded = (): Promise<boolean[]> => Promise.all(nodes.map((node) => runs(node, '2')))
    await nodes[0]!.until('the first upgrade', async () => (await upgraded()).includes(true))
    const slot = (await upgraded()).indexOf(false)
    t.not(slot, -1, 'the rollout is under way')
    const stolen = nodes[slot]!
    const others = nodes.filter((node) => node !== stolen)
    await team.must('a', 'revoke', `${toZ32(file.invite.invite)}:${slot}`)
    await untilAllRun(others, '2')

    const third = await publish('3', '--plan', 'fast')
    await untilAllRun(others, '3')
    for (const node of others) {
      t.is(readFileSync(join(node.home, 'data', secretName), 'utf8'), secretText('3'))
      const routes = node.events.flatMap(
        ({ event, facts }) => (event === 'fetched' && facts['route']) || []
      )
      t.is(routes.at(-1), 'patch')
      await node.until('reseeding', () => node.logged('seeding')?.['release'] === third)
      t.is(node.logged('seeding')?.['result'], 'rebuilt', 'it can serve the ciphertext')
    }

    // The thief has the home, and a mirror with every statement and core.
    await team.must('a', 'export', '--mirror', 'file:mirror')
    await team.must('a', 'export', '-o', 'file:all.bundle')
    for (const node of nodes) await node.stop()
    await seeder.close()
    await stolen.start({}, [team.file('mirror')])
    await stolen.until('the explanation', async () =>
      (await stolen.command('why')).stdout.includes('no key record includes this node')
    )
    t.not((await stolen.command('apply', third, '--now')).exit, 0)
    await stolen.stop()
    await stolen.must('import', team.file('all.bundle'))
    t.is(await codeOf(unpackIn(stolen.home, third)), 'NO_KEY')
    for (const place of [stolen.home, team.file('mirror')])
      t.alike(filesWith(place, secretText('3')), [])
    for (const secret of [file.seed, treeSeedOf(file.seed)])
      t.alike(filesHolding(stolen.home, secret), [], 'it has no secret of the invite')
    cpSync(join(others[0]!.home, 'daemon/keys'), join(stolen.home, 'daemon/keys'), {
      recursive: true
    })
    const opened = await unpackIn(stolen.home, third)
    t.is(
      readFileSync(join(opened, secretName), 'utf8'),
      secretText('3'),
      'only the keys were missing'
    )
  }
)

/** Searches for the bytes themselves, and in files of z-base-32. */
function filesHolding(home: string, secret: Uint8Array): readonly string[] {
  const files = readdirSync(home, { recursive: true, withFileTypes: true }).filter((entry) =>
    entry.isFile()
  )
  return files
    .map((entry) => join(entry.parentPath, entry.name))
    .filter((path) => {
      const bytes = readFileSync(path)
      const lines = bytes.byteLength < 16_384 ? bytes.toString().split(/[\s,"]/) : []
      const forms = [bytes, ...lines.flatMap((line) => tryDecodeZ32(line) ?? [])]
      return forms.some((form) => Buffer.from(form).includes(Buffer.from(secret)))
    })
}

test(
  'modified ciphertext and key records in a mirror are refused',
  { timeout: 200_000 },
  async (t) => {
    const team = await PrivateTeam.create(t)
    await team.initSolo()
    await team.release('1')
    await team.must('a', 'export', '--mirror', 'file:mirror')
    const tampered = (
      name: string,
      folder: string,
      isTarget: (bytes: Buffer) => boolean,
      back: number
    ): string => {
      cpSync(team.file('mirror'), team.file(name), { recursive: true })
      for (const entry of readdirSync(team.file(`${name}/${folder}`))) {
        const bytes = readFileSync(team.file(`${name}/${folder}/${entry}`))
        if (isTarget(bytes)) bytes[bytes.length - back]! ^= 1
        writeFileSync(team.file(`${name}/${folder}/${entry}`), bytes)
      }
      return team.file(name)
    }
    const node = new SiteNode(team.file('n'))
    t.teardown(() => node.stop())
    await node.must('join', team.file('first.invite'), '--slot', '0')
    const hasLogged = (text: string) => (): boolean => JSON.stringify(node.events).includes(text)

    // The type follows the tag and the network id; the last 99 bytes are the signature list.
    await node.start({}, [tampered('bad-record', 'statements', (bytes) => bytes[51] === 128, 110)])
    await node.until('the refusal', () => node.logged('mirror-dropped'))
    t.is(node.logged('authority.refused')?.['code'], 'BAD_SIGNATURE')
    await node.stop()

    await node.start({}, [tampered('bad-core', 'cores', () => true, 1)])
    await node.until('the refusal', hasLogged('HASH_MISMATCH'))
    t.is((await node.status())?.running, null)
    await node.stop()
    t.alike(filesWith(join(node.home, 'versions'), secretText('1')), [], 'nothing was installed')

    await node.start({}, [team.file('mirror')])
    await untilAllRun([node], '1')
  }
)
