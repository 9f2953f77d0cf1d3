/**
 * What 2bd17c2 keeps about a network in long use: variables, merged revocations and a retired
 * channel. The homes name a fixed port, so this needs a network namespace of its own.
 */
import * as fs from 'node:fs'
import { DAY } from '../../../lib/core/base/units.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { readInvite } from '../../../lib/publisher/drafts/invite.ts'
import { nodePair } from '../../support/core/statements.ts'
import { Observations, type Contract } from '../../support/compat/contract.ts'
import { hasOwnNetwork } from '../../support/own-network.ts'
import type { Build, Release } from './builds.ts'
import { writeData } from './features.ts'
import type { Archive } from './homes.ts'
import { at, LOOPBACK, type Workspace } from './workspace.ts'

/** The revocations of one key are merged from this number on. */
const mergedRevocations = 300

export function agedArchive({ fixtures }: Release): Archive {
  return {
    name: `${fixtures}aged-homes.json.br`,
    included: /^(?:one|publisher|fleet\.invite|gone-7\.invite|preview\.bundle)(?:\/|$)/
  }
}

/** Answers with its variables, and does not start with the token `refused-token`. */
const app = `const { TOKEN, KEY, OLD, PORT } = process.env
if (TOKEN === 'refused-token') process.exit(1)
require('node:http')
  .createServer((_, response) => response.end(JSON.stringify({ TOKEN, KEY, OLD })))
  .listen(PORT, '127.0.0.1')
`

async function releaseApp(w: Workspace, build: Build): Promise<void> {
  const manifest = {
    ota: 1,
    name: 'web',
    version: '1.0.0',
    start: ['node', 'main.cjs'],
    state: { class: 'none' },
    listen: [{ name: 'http', default: '127.0.0.1:0' }],
    health: { probe: { http: 'http:/' } },
    handover: { class: 'overlap', proxy: 'bytes', warm: 0.5, observe: 0.5, linger: 0 }
  }
  fs.mkdirSync(w.path('web'))
  fs.writeFileSync(w.path('web/main.cjs'), app)
  fs.writeFileSync(w.path('web/ota.json'), JSON.stringify(manifest))
  await w.publish(build, 'release @web --plan fast --alone +key')
}

async function start(w: Workspace, { root }: Build): Promise<string> {
  if (!hasOwnNetwork) throw new Error('the fixed port needs a namespace of its own')
  return await w.start(root, 'one', ['--port', '4001'])
}

async function joinNode(w: Workspace, build: Build, home: string, invite: string): Promise<void> {
  await w.node(build, `join ${invite} --home @${home}`)
  w.setPolicy(home, 'off')
}

/** Makes the home remember a departed machine for each invite but the last, and revokes them. */
async function revokeMany(w: Workspace, build: Build): Promise<void> {
  await w.publish(build, `invite --count ${mergedRevocations + 1} -o @gone.invite +key`)
  const nodes = []
  for (let index = 0; index <= mergedRevocations; index++) {
    const { invite } = await readInvite(realDisk(), w.path(`gone-${index + 1}.invite`))
    const seenMs = Date.now() - (index < mergedRevocations ? 31 * DAY : 0)
    const slots = [{ invite: toZ32(invite), slot: 0 }]
    nodes.push({ key: toZ32(nodePair(index).key), names: [], slots, seenMs })
  }
  fs.writeFileSync(w.path('publisher/nodes.json'), JSON.stringify({ v: 1, nodes }))
  await w.publish(build, 'revoke --departed 30d --alone +key')
  fs.rmSync(w.path('publisher/nodes.json'))
}

/** Leaves a node whose variables were set, replaced, removed and refused. */
export async function runAged(w: Workspace, build: Build): Promise<void> {
  await w.publish(build, `init --name compat --solo --private --memory 64MiB ${LOOPBACK} +key`)
  await w.publish(build, 'invite --slots 4 -o @fleet.invite +key')
  await revokeMany(w, build)
  writeData(w, 'preview', 1)
  await w.publish(build, 'release @preview-files --channel preview --plan fast --alone +key')
  await w.publish(build, 'export -o @preview.bundle')
  await w.publish(build, 'retire preview -o @retire.req --alone +key')
  await releaseApp(w, build)
  await w.publish(build, 'export -o @all.bundle')
  await joinNode(w, build, 'one', '@fleet.invite --slot 0')
  await w.node(build, 'import @all.bundle --home @one')
  const flags = `--wait -o @env.req --peers ${await start(w, build)} +key`
  await w.settled('one', { 'running.label': '1.0.0' })
  const importFile = async (text: string, exit = 0): Promise<void> => {
    fs.writeFileSync(w.path('values.env'), text)
    await w.publish(build, `env import @values.env ${flags}`, [exit])
  }
  await importFile('TOKEN=first-token\nKEY="line-one\nline-two"\nOLD=removed-value\n')
  await importFile('TOKEN=second-token\n')
  await w.publish(build, `env unset OLD ${flags}`)
  await importFile('TOKEN=refused-token\n', 20)
  await w.stop('one')
}

async function variablesOf(w: Workspace, home: string): Promise<unknown> {
  await w.settled(home, { 'running.label': '1.0.0', 'app.health': 'well' })
  const values = JSON.parse(await w.app(home, '/')) as Record<string, string>
  // A contract records no value that has white space.
  return Object.entries(values).map(([name, value]) => `${name}=${encodeURIComponent(value)}`)
}

/** Opens what `runAged` left, and adds new nodes, which learn everything from the stored one. */
export async function readAged(w: Workspace, build: Build): Promise<Contract> {
  const seen = new Observations()
  const add = (subject: string, value: unknown): void => seen.add(subject, value, 'values')
  const peers = ['--peers', await start(w, build)]
  add('variables of the stored node', { all: String(await variablesOf(w, 'one')) })
  add('log', await w.publish(build, 'log'))
  add('env ls', (await w.publish(build, 'env ls')).at(-1))

  await joinNode(w, build, 'fresh', '@fleet.invite --slot 1')
  await w.start(build.root, 'fresh', peers)
  add('variables of a new node', { all: String(await variablesOf(w, 'fresh')) })
  await w.stop('fresh')

  await w.publish(build, 'export -o @all.bundle')
  await joinNode(w, build, 'revoked', '@gone-7.invite')
  await w.node(build, 'import @all.bundle --home @revoked')
  await w.start(build.root, 'revoked')
  await w.settled('revoked', { 'slot.state': 'refused' })
  await w.stop('revoked')
  const again = await w.publish(build, 'revoke @gone-7.invite --alone +key', [0, 4])
  add('second revocation', { code: at(again.at(-1), 'code') })

  // The bundle is from before the retirement.
  const imported = await w.node(build, 'import @preview.bundle --home @fresh', [1])
  add('retired channel', { isNamed: JSON.stringify(imported).includes('has been retired') })
  return seen.contract()
}
