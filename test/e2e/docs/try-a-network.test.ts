// Pastes docs/try-a-network.md into a terminal, block by block and unchanged. With
// UPSWELL_SCREENSHOTS=docs/images, it also makes the README's picture.
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { drawScreen } from '../../support/docs/draw-screen.ts'
import { openShell, shellBlocks } from '../../support/docs/pasting-shell.ts'
import { enterOwnNetwork } from '../../support/own-network.ts'

// The page's ports are fixed.
const skip = !enterOwnNetwork(['ip', 'script', 'ss'])

/** A subnet that leads nowhere, on which a search of the LAN would show. */
const addLan =
  'ip link add lan type veth; ip address add 192.168.0.1/24 brd + dev lan; ip link set lan up; ip link set veth0 up'

/** Reads one of the kernel's tables of network counters, which have names above values. */
function readCounter(file: string, name: string): number {
  const rows = readFileSync(`/proc/net/${file}`, 'utf8')
    .split('\n')
    .map((line) => line.split(' '))
  const header = rows.findIndex((row) => row.includes(name))
  return Number(rows[header + 1]?.[rows[header]!.indexOf(name)])
}

test('docs/try-a-network.md works as it stands', { skip, timeout: 1_200_000 }, async (t) => {
  execFileSync('sh', ['-ec', addLan])
  const shell = await openShell()
  t.teardown(shell.close)
  const blocks = [...shellBlocks('docs/try-a-network.md')]
  const startedMs = performance.now()
  const pasteNext = async (what: string, expectedExit = 0): Promise<string> => {
    const { exit, output } = await shell.paste(blocks.shift()!)
    t.comment(`${Math.round((performance.now() - startedMs) / 1_000)} s: ${what}`)
    if (exit !== expectedExit) throw new Error(`${what}: exit code ${exit}\n${output}`)
    return output
  }

  t.ok((await pasteNext('the signers')).includes('any 2 of 3 may release'))
  await pasteNext('the nodes')
  t.ok((await pasteNext('the first release')).includes('1.0.0 is complete and runs on 3 of 3'))
  t.ok((await pasteNext('the good release')).includes('1.1.0 is complete and runs on 3 of 3'))
  t.ok((await pasteNext('the bad release', 17)).includes('it ran on 1 of 3 nodes'))
  const status = await pasteNext('the status')
  t.ok(status.includes('1.2.0 was halted'))
  t.ok(status.includes('1 follower: 1 on 1.1.0'))
  for (const port of [8081, 8082, 8083, 8084])
    t.is((await fetch(`http://127.0.0.1:${port}/orders`)).status, 200, `port ${port} works`)

  const pictures = process.env['UPSWELL_SCREENSHOTS']
  if (pictures) writeFileSync(join(pictures, 'rollout.svg'), await drawScreen(`$ ${status}`))

  await pasteNext('cleaning up')
  t.alike(blocks, [], 'every block was pasted')
  t.absent(readdirSync(shell.folder).includes('upswell-trial'), 'the folder is gone')
  t.is(execFileSync('ss', ['-Hltun'], { encoding: 'utf8' }), '', 'nothing listens any more')
  t.is(readCounter('snmp', 'OutNoRoutes'), 0, 'no packet was meant for the internet')
  t.is(readCounter('netstat', 'OutBcastPkts'), 0, 'nothing was broadcast')
})
