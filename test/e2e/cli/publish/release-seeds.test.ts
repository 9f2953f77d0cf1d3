// `release --seeds` among programs that update themselves.
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import createTestnet from '@hyperswarm/testnet'
import test from 'brittle'
import { Signers } from '../../../support/cli/signers.ts'
import { startApp } from '../../../support/library/updater-helpers.ts'

test('installations count as copies, and a halt ends the wait', { timeout: 600_000 }, async (t) => {
  const { bootstrap } = await createTestnet(3, t)
  const signers = new Signers(await t.tmp())
  const init = ['--name', 'demo', '--solo', '--slots', '4', '--memory', '64MiB']
  const network = String((await signers.must('a', 'init', ...init, '--passphrase-fd', '3'))['join'])
  const dht = bootstrap.map(({ host, port }) => `${host}:${port}`)
  const online = ['--bootstrap', dht.join(','), '--host', '127.0.0.1']
  const release = async (version: string, ...flags: readonly string[]) => {
    signers.writeBuild('build', version)
    writeFileSync(signers.file('build/ota.json'), JSON.stringify({ ota: 1, name: 'demo', version }))
    const plan = ['--plan', 'fast', '--nodes', '1', '--yes', '--passphrase-fd', '3']
    return await signers.run('a', 'release', 'build', ...plan, ...flags)
  }
  t.is((await release('1.0.0', '--alone')).exit, 0)
  cpSync(signers.file('build'), signers.file('shipped'), { recursive: true })
  const installer = { network, bootstrap: dht, host: '127.0.0.1', timeoutMs: 300_000 }

  const brief = await startApp(t, {
    ...installer,
    folder: signers.file('brief'),
    bundled: signers.file('shipped'),
    version: '1.0.0',
    background: false
  })
  const stop = new AbortController()
  const keepChecking = async (): Promise<void> => {
    while (!stop.signal.aborted) await brief.check({ timeoutMs: 5_000 })
  }
  const checks = Promise.all([keepChecking(), keepChecking()])
  const lasting = await startApp(t, {
    ...installer,
    folder: signers.file('lasting'),
    bundled: signers.file('shipped'),
    version: '1.0.0',
    invite: readFileSync(signers.file('demo.invite'), 'utf8'),
    name: 'tester'
  })
  await lasting.confirm()
  const one = await release('1.0.0', '--seeds', '1', '--json', ...online)
  const { copies, holders } = one.lines.at(-1)!.data as { copies: number; holders: object[] }
  t.alike([one.exit, copies, holders.length], [0, 1, 1])
  const two = await release('1.0.0', '--seeds', '2', '--timeout', '15s', ...online)
  t.is(two.exit, 75, 'the short-lived program does not count')
  t.ok(/^runs on: .*tester.*\nfull copies: peer \w{8}$/m.test(two.stderr), two.stderr)
  stop.abort()
  await checks

  const tryUpdate = async (): Promise<void> => {
    if ((await lasting.apply()) && lasting.current.label === '2.0.0') await lasting.fail('crash')
  }
  lasting.on('update', () => void tryUpdate())
  const halted = await release('2.0.0', '--seeds', '2', '--json', ...online)
  t.alike([halted.exit, halted.lines.at(-1)?.code], [17, 'HALTED'])
})
