/** Flags and arguments that commands in several files of this folder take. */
import { option, outputFlag, repeatable, section, toggle } from '../../shared/flag-spec.ts'
import type { Positionals } from '../../shared/program.ts'

export const oneRelease: Positionals = { min: 1, max: 1, what: 'the id of a release' }

export const swarmFlags = {
  peers: repeatable(
    'HOST:PORT#KEY,...',
    'peers to always connect to; over TCP, tcp://HOST:PORT#KEY'
  ),
  bootstrap: option(
    'HOST:PORT,...',
    'DHT nodes to use instead of the public DHT; with "none", find nodes through --peers'
  ),
  host: option('ADDRESS', 'the address on which this home listens for peers'),
  port: option(
    'N',
    `the port on which this home listens; by default it uses the same port each time, if that port
    is free`
  )
}

/** Flags of commands that go online. */
export const networkFlags = section('Network', {
  ...swarmFlags,
  invite: option('FILE', 'claim a slot in a members-only network; needed only once')
})

/** Flags of commands that sync first if they can, and also work offline. */
export const syncFlags = { alone: toggle('do not sync with peers first'), ...networkFlags }

/** Flags for signing with a key file or an external signer. */
export const signerFlags = section('Signing', {
  'passphrase-fd': option(
    'N',
    `read the passphrase from a descriptor, as in --passphrase-fd 0 <FILE; for several keys, one
    line each in prompt order`
  ),
  'sign-with': option(
    'CMD|ssh-agent',
    `sign with a program that reads the bytes on stdin and prints a raw 64-byte signature (no shell
    is used, but quotes work), or with an Ed25519 key from the agent at SSH_AUTH_SOCK`
  )
})

/** Adds the choice among local keys to `signerFlags`. */
export const keyFlags = section('Signing', {
  key: option('LABEL', 'the key to sign with, if several are eligible'),
  ...signerFlags
})

export const askFlag = toggle(
  `offer the request to the other signers, who run "sign", and publish it once enough have signed;
  waits until you stop the command or --timeout passes`
)

/** Flags of commands that sign a statement and send it to peers. */
export const deliveryFlags = {
  seeds: option('N', 'wait until N peers have it; default 1'),
  alone: toggle('stay offline; "seed" or "release" sends it later'),
  timeout: option('D', 'how long to wait for peers; default 10m'),
  ...keyFlags,
  ...networkFlags
}

/** Flags of commands that sign and publish if this home has enough keys. */
export const decisionFlags = {
  ask: askFlag,
  again: toggle('draft a new request, instead of continuing the one that --ask has left'),
  ...deliveryFlags
}

/** The closing paragraph in the help of those commands. */
export const decisionHelp = `

Signs and publishes at once if this home has enough keys. Otherwise signs your share, writes a
request for the other signers and exits with 10, or with --ask waits for them. A script must pass a
signing flag such as --passphrase-fd; without one, the command writes the request and exits with 10.
To ask for the request alone, pass -o.`

/** What `pause` and `abort` add to that. */
export const stopHelp = `

If others must sign too, the command first brakes the rollout for a day with your key, unless you
pass -o or --dry-run. At a terminal it then waits for the other signers, as --ask does.`

/** Flags of commands that publish with a single signature. */
export const reachFlags = {
  reach: option('N', 'wait until N peers have it, 1 to 8; default 1'),
  alone: toggle('stay offline; "seed" or "watch" publishes it later'),
  timeout: option(
    'D',
    'how long to wait for peers before leaving the record to be published later; default 60s'
  )
}

/** Flags that describe the signer's own build, given with `--build`. */
export const ownBuildFlags = {
  platform: option('P', 'the platform of --build, if the release has several'),
  exclude: repeatable('PATTERN', 'leave paths out of --build, as in "pack"'),
  signatures: option('DIR', 'code signatures to add to --build, as in "pack"')
}

export const signFlags = {
  build: repeatable('[P=]DIR', 'sign only if your own build or image, for platform P, matches'),
  ...ownBuildFlags,
  values: option('FILE', 'sign a change of variables only if your own file has the same values'),
  append: toggle('also append the signature to your feed'),
  output: outputFlag('SIG', 'default REQ.LABEL.sig')
}
