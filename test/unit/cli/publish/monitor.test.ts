// The service of `dashboard --install`. `npm run suite -- packages` runs it under systemd.
import { existsSync } from 'node:fs'
import test from 'brittle'
import { environmentText } from '../../../../lib/daemon/systemd/monitor-unit.ts'
import { InProcessCli } from '../../../support/cli/in-process-cli.ts'

test("the monitor's unit is restricted, and has no secret and no key", async (t) => {
  const folder = await t.tmp()
  const signer = new InProcessCli(`${folder}/signer`, 'a passphrase for the test')
  const invite = `${folder}/shop.invite`
  const network = ['--bootstrap', 'none', '--host', '127.0.0.1', '--port', '49911']
  await signer.run('init', '--name', 'shop', '--solo', '--memory', '64MiB', '--yes', ...network)
  await signer.run('invite', '--slots', '9', '--yes', '--output', invite)
  const stranger = new InProcessCli(`${folder}/other`, '', { OTA_WEBHOOK_SECRET: 'hunter22' })
  const flags = ['--webhook', 'https://chat.test/hunter22', '--listen', '7481']
  const install = ['dashboard', '--install', '--dry-run', ...flags]
  const { exit, stdout, stderr } = await stranger.run(...install, '--invite', invite)
  t.is(exit, 0, stderr)
  const [, home = ''] = /^ExecStart=.* dashboard --home (\S+) --listen 7481$/m.exec(stdout) ?? []
  t.ok(home.startsWith('/var/lib/upswell-monitor/') && !existsSync(home), home)
  t.ok(/^User=upswell-monitor-\w{8}$/m.test(stdout) && /^Restart=always$/m.test(stdout))
  t.absent(stdout.includes('hunter22') || stdout.includes(folder))
  t.is((await signer.run(...install)).stdout, stdout, 'a home that has joined needs no invite')
})

test('systemd reads any value of the environment file back', (t) => {
  const text = environmentText({ A: 'a "b" \\ $c `d`', EMPTY: '', NONE: undefined })
  t.is(text, 'A="a \\"b\\" \\\\ \\$c \\`d\\`"\n')
})
