// A halted release and `why` show a real node's output to its signer, beside an older node.
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs'
import test from 'brittle'
import { current, releaseB684761, released } from '../compat/builds.ts'
import { at, LOOPBACK, Workspace } from '../compat/workspace.ts'
import { failingPlan, plan } from '../../support/fleet/test-fleet.ts'
import { reservePort } from '../../support/ports.ts'

const dataOf = (lines: readonly unknown[], tag: string): unknown =>
  at(
    lines.find((line) => at(line, 'tag') === tag),
    'data'
  )

test('signers see failures and names, and strangers neither', { timeout: 400_000 }, async (t) => {
  const w = new Workspace()
  t.teardown(() => w.close())
  const publish = (command: string, exits = [0]) => w.publish(current, command, exits)
  const write = (code: string, observe: number): void => {
    mkdirSync(w.path('app'), { recursive: true })
    writeFileSync(w.path('app/main.cjs'), code)
    const otaJson = {
      ota: 1,
      name: 'app',
      start: ['node', 'main.cjs'],
      state: { class: 'none' },
      handover: { class: 'exclusive', warm: 1, observe }
    }
    writeFileSync(w.path('app/ota.json'), JSON.stringify(otaJson))
  }
  writeFileSync(w.path('plan.json'), JSON.stringify(plan))
  const address = `${LOOPBACK} --port ${await reservePort()}`
  const init = await publish(
    `init --name shop --solo --private --access any --memory 64MiB ${address} +key`
  )
  const join = String(at(init.at(-1), 'data.join'))
  await publish('invite --slots 8 --label customer=acme -o @shop.invite +key')
  await w.node(current, 'join @shop.invite --home @web')
  w.setPolicy('web', 'off')
  const peers = `--peers ${await w.start(current.root, 'web', ['--name', 'web-7'])}`
  const release = `release @app --plan @plan.json --wait --timeout 150s ${peers} +key`
  write('setInterval(() => {}, 1000)', 1)
  await publish(`${release} --label 1`)

  // Without a probe the app counts as healthy until it exits, so its trial must outlast a slow start.
  write('console.error("\\u001b[2Jcannot reach db-primary"); process.exit(3)', 60)
  writeFileSync(w.path('plan.json'), JSON.stringify(failingPlan))
  const first = dataOf(await publish(`${release} --label 2`, [17]), 'first-failure')
  t.is(at(first, 'name'), 'web-7')
  t.ok(String(at(first, 'message')).includes('exited with code 3'))
  t.ok(String(at(first, 'output')).includes('cannot reach db-primary\n'))

  /** All that `nodes` prints until it lists `text`. It does not wait for a node that it never saw. */
  const listNodes = async (home: string, text: string): Promise<string> => {
    let printed = ''
    await w.until(`${text} is listed`, async () => {
      printed += JSON.stringify(await publish(`nodes --home @${home} ${LOOPBACK} ${peers}`))
      return printed.includes(text)
    })
    return printed
  }

  const old = await released(releaseB684761)
  await w.node(old, `join ${join} --home @old`)
  await w.start(old.root, 'old', [...peers.split(' '), '--name', 'legacy'])
  const why = dataOf(await publish(`why web-7 ${peers} +key`), 'why')
  t.is(at(why, 'failures.0.output'), at(first, 'output'))
  t.is(at(why, 'node.labels.customer'), 'acme')
  await listNodes('publisher', 'legacy')
  const silent = await publish(`why legacy ${peers} +key`, [75])
  t.is(at(silent.at(-1), 'message'), 'legacy did not send its failures')

  await publish(`join ${join} --home @stranger ${LOOPBACK} ${peers}`)
  const seen = await listNodes('stranger', String(at(first, 'key')))
  t.ok(seen.includes(String(at(first, 'key'))))
  t.absent(/web-7|acme|db-primary/.test(seen), seen)

  await w.stop('web')
  appendFileSync(w.path('web/ota-node.toml'), 'shareFailures = "off"\n')
  const restarted = await w.start(current.root, 'web', ['--name', 'web-7'])
  const refused = await publish(`why web-7 --peers ${restarted} +key`, [16])
  t.is(at(refused.at(-1), 'message'), 'web-7 does not share its failures')
})
