/** How each command of `ota-publish` is run from a current home and from an outdated one. */

export interface Scenario {
  /** After the command's name. `file:` is the shared folder, and `own:` that of the run. */
  readonly args: string
  /** Set if it signs something, and takes `--alone`. */
  readonly signs?: true
  /** The exit code from a current home; 0 by default. */
  readonly exit?: number
  /** For a command that runs until it is stopped: the output to wait for. */
  readonly until?: string
}

const decision = (args: string): Scenario => ({
  args: `${args} --key me -o own:request`,
  signs: true
})
const release = (args: string): Scenario => ({ args: `${args} --plan fast --nodes 1`, signs: true })

/** Each depends on something that the outdated home has missed: see `playHistory`. */
export const scenarios: Readonly<Record<string, Scenario>> = {
  'era date': {
    args: 'mesh --at 30d --force --key me -o own:request --timeout 15s'
  },
  'era show': { args: '--timeout 15s' },
  'era announce': decision('other'),
  'era cancel': decision('mesh'),
  'trust propose': decision('--add brake=file:next.card'),
  'trust rotate': decision('--drop ci --add file:next.card --allow-split'),
  'trust revoke': decision('ci'),
  'trust show': { args: '' },
  join: { args: '' },
  invite: { args: '--slots 2 -o own:new.invite', signs: true },
  rekey: { args: '', signs: true },
  revoke: { args: 'file:ci.invite', signs: true },
  release: release('file:site'),
  promote: release('staging --to stable'),
  rollback: release(''),
  propose: { args: 'file:site.pack --kind code --nodes 1 -o own:request' },
  review: { args: 'file:pause.req' },
  verify: { args: 'file:pause.req file:pause.sig' },
  sign: { args: 'file:pause.req -o own:answer', signs: true },
  commit: { args: 'file:pause.req file:pause.sig', signs: true },
  attest: { args: 'last --build file:last', signs: true },
  endorse: { args: 'audited', signs: true },
  brake: { args: 'last --reason test', signs: true },
  'beacon run': { args: '--key me', until: 'beacon 1 ' },
  pause: decision('last'),
  abort: decision('last'),
  widen: decision('last --all'),
  resume: decision('paused'),
  retire: decision('pr-1'),
  'env set': decision('PASSWORD file:value'),
  'env import': decision('file:values'),
  'env unset': decision('TOKEN'),
  'env undo': decision(''),
  'env ls': { args: '' },
  log: { args: '' },
  show: { args: 'PAUSED' },
  export: { args: 'first -o own:bundle' },
  status: { args: '' },
  watch: { args: 'last --once' },
  nodes: { args: '' },
  // The peer runs no app, so these three end once they have looked for the server.
  logs: { args: 'gone', exit: 2 },
  'stop-run': { args: 'report gone', exit: 2 },
  restart: { args: 'gone', exit: 2 },
  why: { args: 'gone', exit: 2 }
}

/** The other commands, with the reason why an outdated home cannot change their result. */
export const exempt: Readonly<Record<string, string>> = {
  'keys new': 'reads no statement',
  'keys list': 'reads no statement',
  'keys card': 'reads no statement',
  'keys export': 'reads no statement',
  'keys import': 'reads no statement',
  init: 'creates the network',
  pack: 'signs nothing, and earlier releases only decide which patches there are',
  try: 'reads no statement',
  rehearse: 'is a simulation',
  seed: 'stays connected, and follows the network',
  dashboard: 'stays connected, and follows the network',
  version: 'reads no statement'
}
