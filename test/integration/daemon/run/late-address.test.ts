import { execFileSync } from 'node:child_process'
import test from 'brittle'

const skip = process.getuid?.() !== 0

test('a daemon waits for the address of its swarm', { skip }, (t) => {
  const [module, clock] = ['daemon/run/late-address', 'host/system/clock'].map((name) =>
    import.meta.resolve(`../../../../lib/${name}.js`)
  )
  const code = `
    import { execFileSync } from 'node:child_process'
    import { waitForAddress } from '${module}'
    import { realClock } from '${clock}'
    const ip = (...args) => execFileSync('ip', args)
    const keepAlive = setInterval(() => {}, 1000)
    ip('link', 'set', 'lo', 'up')
    const log = (event) => {
      console.log(event)
      setTimeout(() => {
        ip('address', 'add', '192.0.2.1/32', 'dev', 'lo')
        console.log('assigned')
      }, 100)
    }
    for (const host of ['127.0.0.1', '192.0.2.1']) {
      await waitForAddress({ clock: realClock(), log }, host, new AbortController().signal)
      console.log(host)
    }
    clearInterval(keepAlive)`
  const output = execFileSync('unshare', [
    '--net',
    process.execPath,
    '--input-type=module',
    '-e',
    code
  ])
  t.is(String(output), '127.0.0.1\naddress-not-found\nassigned\n192.0.2.1\n')
})
