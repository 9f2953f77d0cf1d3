// The proxy and the authorities that `setup` saves for a service.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { rootCertificates } from 'node:tls'
import test from 'brittle'
import { setupCommand } from '../../../../lib/cli/node/definitions/local.ts'
import { nodeProgram } from '../../../../lib/cli/node/program.ts'
import { planHome, prepareHome } from '../../../../lib/cli/node/setup/prepare-home.ts'
import { runProgram } from '../../../../lib/cli/shared/program.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { formatJoin } from '../../../../lib/core/trust/join-string.ts'
import { openDaemonContext } from '../../../../lib/daemon/context/context.ts'
import { readConfig } from '../../../../lib/host/config/read-config.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { runNodeCli } from '../../../support/cli/node-cli.ts'
import { idOf } from '../../../support/core/statements.ts'

const run: typeof setupCommand.run = async (context) => {
  await prepareHome(realDisk(), await planHome(context, realDisk(), { request: null, user: null }))
  return { data: {} }
}

test("a daemon gets the proxy and the authority of setup's shell for its mirror", async (t) => {
  const folder = await t.tmp()
  const [home, authority] = [join(folder, 'home'), join(folder, 'corp.pem')]
  writeFileSync(authority, rootCertificates[0]!)
  await runNodeCli(['join', formatJoin(idOf(1)), '--home', home])
  const shell = { https_proxy: 'CORP\\ana:pw@proxy.test:3128', NODE_EXTRA_CA_CERTS: authority }
  // The second run has no variables, and must keep what the first one saved.
  for (const env of [shell, {}]) {
    const [stdin, output] = [{ on: noop, off: noop, resume: noop, pause: noop }, { write: noop }]
    const argv = ['setup', '--home', home, '--mirror', 'https://mirror.test']
    const { signal } = new AbortController()
    const terminal = { argv, env, stdin, stdout: output, stderr: output, signal }
    t.is(await runProgram({ ...nodeProgram(), commands: [{ ...setupCommand, run }] }, terminal), 0)
  }
  const file = join(home, 'ota-node.toml')
  const { config } = await readConfig({ file, named: true, env: {}, flags: {} })
  const { proxyEnv } = await openDaemonContext(home, config, noop)
  t.is(proxyEnv['HTTPS_PROXY'], 'http://CORP%5Cana:pw@proxy.test:3128/')
  t.is(readFileSync(proxyEnv['NODE_EXTRA_CA_CERTS']!, 'utf8').trim(), rootCertificates[0])
})

test('config show hides the login of a proxy in any form', async (t) => {
  const home = await t.tmp()
  for (const proxy of ['ana:secret@proxy.test', 'http://ana:se/c@ret@proxy.test']) {
    const env = { OTA_NODE_SWARM_PROXY: proxy }
    const shown = JSON.stringify(await runNodeCli(['config', 'show', '--home', home], env))
    t.ok(shown.includes('proxy.test') && !/ana:|ret@/.test(shown), proxy)
  }
})
