/** Every command of both programs, in an order in which each finds what it needs. */

/** Plain programs that do the work which a command cannot avoid. */
export const floors = {
  start: '"$NODE" -e 0',
  unlock: `"$NODE" -e 'const s = require(process.argv[1]), zeros = (n) => Buffer.alloc(n)
    s.crypto_pwhash(zeros(32), zeros(8), zeros(16), 3, 64 * 2 ** 20, s.crypto_pwhash_ALG_ARGON2ID13)' "$SODIUM"`,
  list: 'find site -printf "%s %C@ %i\\n" >/dev/null',
  hash: 'find site -type f -exec sha256sum {} + >/dev/null',
  link: 'cp -al site linked',
  copy: 'cp -R site copied',
  compress: 'tar -cf - site | zstd -q -9 --long=27 >/dev/null',
  diff: 'zstd -qqf -9 --long=27 --patch-from old.program new.program -o program.zst'
} as const

export type Floor = keyof typeof floors

export interface Step {
  /** The program and the command, and after a comma the variant. */
  readonly name: string
  /** A shell command, in which `pub`, `signed`, `on` and `briefly` are defined. */
  readonly run: string
  readonly floor: readonly Floor[]
  /** Runs first, and is not timed. */
  readonly before?: string
  /** The step lasts until the node runs another release and is at rest. */
  readonly installs?: boolean
}

const step = (name: string, run: string, floor: readonly Floor[], more = {}): Step => ({
  name,
  run,
  floor,
  ...more
})
const pub = (name: string, args = '', ...floor: Floor[]): Step =>
  step(`ota-publish ${name}`, `pub ${name} ${args}`, ['start', ...floor])
const signed = (name: string, args = '', ...floor: Floor[]): Step =>
  step(`ota-publish ${name}`, `signed ${name} ${args}`, ['unlock', ...floor])
const on = (name: string, args = '', ...floor: Floor[]): Step =>
  step(`ota-node ${name}`, `on ${name} ${args}`, ['start', ...floor])

const fast = '--plan fast --nodes 1 --alone'
const release = (variant: string, floor: readonly Floor[], before: string): Step =>
  step(`ota-publish release, ${variant}`, `signed release site ${fast}`, floor, {
    before
  })
const changeLine = 'echo "// one more line" >>site/server.cjs'
const lastId = `grep -oE '"release":"[a-z0-9]+' | tail -n 1 | cut -d '"' -f 4`
const other = '--home other --passphrase-fd 3 3<passphrase'
const offline = '--bootstrap none --host 127.0.0.1'

/** Before the network has its history. */
export const firstSteps: readonly Step[] = [
  step('ota-publish try', 'pub try site', ['start', 'hash', 'copy']),
  step('ota-publish release, first', `signed release site ${fast}`, ['unlock', 'compress'])
]

/** While no node runs. */
export const publisherSteps: readonly Step[] = [
  pub('version'),
  step('ota-publish keys new', `$PUB keys new --label b --memory 64MiB ${other}`, ['unlock']),
  step('ota-publish keys card', `$PUB keys card --label b -o b.card ${other}`, ['unlock']),
  step('ota-publish keys export', '$PUB keys export --label b -o b.key --home other', ['start']),
  step('ota-publish keys import', '$PUB keys import b.key --home third', ['start']),
  step(
    'ota-publish init',
    `$PUB init --name b --solo --memory 64MiB ${offline} --home fourth --yes --passphrase-fd 3 3<passphrase`,
    ['unlock']
  ),
  pub('keys list'),
  pub('join'),
  pub('trust show', '--alone'),
  signed(
    'trust propose',
    '--drop release=me --add release=b.card -o add.req --alone || [ $? = 10 ]'
  ),
  signed('trust rotate', '--drop me --add b.card -o rotate.req --alone || [ $? = 10 ]'),
  signed('invite', '--slots 2 -o more.invite --alone'),
  signed('rekey', '--alone'),
  signed('revoke', 'more.invite --alone'),
  release('one line', ['unlock', 'list'], changeLine),
  release('rebuilt program', ['unlock', 'list', 'diff'], 'cp new.program site/program'),
  signed('promote', `stable --to beta ${fast}`),
  signed('rollback', '--alone'),
  signed('retire', 'beta --alone'),
  { ...pub('pack', 'site -o site.pack --compression fast', 'list'), before: changeLine },
  pub('propose', `site.pack --label steps --plan fast --nodes 1 -o site.req`),
  pub('review', 'site.req --build site --alone', 'hash'),
  signed('sign', 'site.req -o site.sig --alone'),
  pub('verify', 'site.req site.sig'),
  pub('commit', 'site.req site.sig --alone --yes'),
  pub('log', '--alone'),
  {
    ...pub('show', '"$(cat id)" --alone'),
    before: `pub verify site.req site.sig --json | ${lastId} >id`
  },
  pub('export', '-o site.bundle', 'copy'),
  step('ota-publish export, mirror', 'pub export --mirror mirror', ['start', 'copy']),
  signed('era announce', 'next -o era.req --alone'),
  pub('era show', '--timeout 1s'),
  pub('rehearse', '--nodes 10 --runs 1'),
  step('ota-publish seed', 'briefly $PUB seed --home publisher', ['start']),
  step('ota-node join', '$ON join bench.invite --home spare', ['start']),
  step('ota-node import', '$ON import site.bundle --home spare', ['start', 'copy']),
  step('ota-node seed', `briefly $ON seed --home spare ${offline}`, ['start']),
  step('ota-node reset-identity', '$ON reset-identity --home spare --yes', ['start'])
]

const installs = { installs: true }
const publish = (change: string): string => `${change} && signed release site ${fast}`

/** With a seeder and a node. The node's CPU time counts too. */
export const fleetSteps: readonly Step[] = [
  step('ota-node run, first install', ':', ['start', 'copy', 'hash'], installs),
  step('ota-node run, one line', ':', ['link', 'hash'], {
    ...installs,
    before: publish(changeLine)
  }),
  on('gc', '--force --yes', 'link'),
  step('ota-node run, rebuilt program', ':', ['link', 'hash'], {
    ...installs,
    before: publish('cp old.program site/program')
  }),
  ...['status', 'nodes', 'env ls'].map((name) => pub(name)),
  signed('logs'),
  pub('watch', '--once'),
  signed('why', '"$(hostname)"'),
  step('ota-publish dashboard', 'briefly $PUB dashboard --home publisher --listen 0', ['start']),
  ...['version', 'status', 'why', 'history', 'logs', 'versions'].map((name) => on(name)),
  ...['metrics', 'trust', 'config show', 'config check', 'quarantine ls'].map((name) => on(name)),
  on('check', '|| [ $? = 4 ]'),
  on('doctor'),
  step('ota-node exec', '$ON exec --home node true', ['start']),
  on('label', 'site=a'),
  on('verify', '"$(realpath node/release)"', 'hash'),
  on('export', '-o node.bundle', 'copy'),
  on('restart', '', 'list'),
  on('hold'),
  step('ota-node pin', 'on pin held', ['start'], {
    before: `${changeLine} && signed release site ${fast} --label held && sleep 3`
  }),
  ...['unpin', 'skip held', 'unskip held'].map((words) => {
    const [name = '', args] = words.split(' ')
    return on(name, args)
  }),
  signed('brake', 'held --reason test'),
  signed('pause', 'held'),
  signed('resume', 'held'),
  signed('widen', 'held --all'),
  signed('abort', 'held'),
  on('unhold'),
  signed('restart'),
  step('ota-publish env set', 'echo 1 | signed env set ONE - --alone', ['unlock']),
  step('ota-publish env import', 'echo TWO=2 | signed env import - --alone', ['unlock']),
  signed('env unset', 'TWO --alone'),
  signed('env undo', '--alone')
]

/** The command follows a change of this home that it needs. */
const after = (before: string, next: Step): Step => ({ ...next, before })
const newKey = (label: string): string =>
  `pub keys new --label ${label} --memory 64MiB --passphrase-fd 3 3<passphrase &&
  pub keys card --label ${label} -o ${label}.card --passphrase-fd 3 3<passphrase`

/** After the library's calls, since they end the node, or change what later releases need. */
export const lastSteps: readonly Step[] = [
  step('ota-node run, after changes of variables', ':', ['link', 'hash'], {
    ...installs,
    before: `sleep 30 && ${publish(changeLine)} --label last`
  }),
  step('ota-node rollback', 'on rollback --yes', ['start', 'list'], installs),
  on('quit'),
  signed('era date', 'next --at 30d --force --alone'),
  signed('era cancel', 'next --alone'),
  after(
    `${newKey('beacon')} && ${newKey('builder')} &&
    signed trust propose --add beacon=beacon.card --add build=org=builder.card --alone`,
    signed('attest', 'last --build site --key builder --alone', 'hash')
  ),
  step(
    'ota-publish beacon run',
    'briefly $PUB beacon run --key beacon --home publisher --passphrase-fd 3 3<passphrase',
    ['unlock']
  ),
  signed('trust revoke', 'builder --alone')
]

const services = "changes the machine's services"
const trouble = 'needs a node in trouble'

/** The commands that are not timed, and why. */
export const untimed: Readonly<Record<string, string>> = {
  'ota-publish endorse': 'needs a plan with an endorser; signs as attest does',
  'ota-publish stop-run': trouble,
  'ota-node stop-run': trouble,
  'ota-node keep': trouble,
  'ota-node vote': 'needs a release with a vote',
  'ota-node quarantine clear': trouble,
  'ota-node apply': 'needs a node that stages releases; installs as run does',
  'ota-node daemon': 'is a part of run',
  'ota-node setup': services,
  'ota-node install': services,
  'ota-node uninstall': services
}
