/** Commands that manage keys, the trust and membership. */
import { option, outputFlag, repeatable, section, toggle } from '../../shared/flag-spec.ts'
import type { Command } from '../../shared/program.ts'
import {
  decisionFlags,
  decisionHelp,
  deliveryFlags,
  keyFlags,
  networkFlags,
  signerFlags,
  swarmFlags,
  syncFlags
} from './shared-flags.ts'

const memory = option(
  'SIZE',
  'key derivation memory, needed each time the key is unlocked: 64MiB to 1GiB, default 256MiB'
)

const addressFlags = section('Addresses for nodes', {
  ...swarmFlags,
  advertise: option('HOST', 'the name or address that nodes use, if it is not --host')
})

const trustFlags = {
  expires: option('D', 'the lifetime of the trust; default 365d'),
  'allow-split': toggle('allow thresholds that two disjoint groups of signers can meet')
}

const nextTrustFlags = {
  need: repeatable('ROLE=K', 'set the threshold of a role'),
  feed: repeatable('KEY', 'replace the feed list with these feeds'),
  'raise-epoch': toggle(
    'invalidate all earlier releases and restart their numbering, after release keys were stolen'
  ),
  'drop-revocations': toggle(
    'end the revocations that a removed enrol key has signed, after that key was stolen'
  ),
  protocol: option('N', 'minimum gossip version; older nodes stop updating'),
  number: option(
    'N',
    'the version of the new trust; default the next that this home has not seen or signed'
  ),
  ...trustFlags,
  output: outputFlag('REQ', 'default tN.req'),
  ...decisionFlags
}

export const setupCommands: readonly Command[] = [
  {
    name: 'keys new',
    synopsis: ['--label L', '--label L --sign-with CMD|ssh-agent --public KEY'],
    description: `Creates a signing key, encrypted with a passphrase. Also writes a card, a file
with the public key, which you send to whoever adds you to a network.

Each signer has a feed, a log of published statements. The feed's own key cannot authorize
anything, and is stored unencrypted in the home with mode 0600. With --sign-with, the signing key
stays in the external program, and the key file contains only the secret that randomises the rollout
order.`,
    flags: {
      label: option('L', `the key's name: 1 to 32 lower-case letters, digits, dots or hyphens`),
      public: option(
        'KEY',
        `the external signer's public key: a .pub file from "ssh-keygen -t ed25519", or the key in
        z-base-32`
      ),
      memory,
      output: outputFlag('CARD', 'default L.card'),
      ...signerFlags
    },
    examples: ['--label signer-a'],
    run: async (context) => (await import('../commands/keys.ts')).keysNew(context)
  },
  {
    name: 'keys list',
    description: 'Lists the keys in this home.',
    examples: ['--long'],
    run: async (context) => (await import('../commands/keys.ts')).keysList(context)
  },
  {
    name: 'keys card',
    synopsis: ['--label L'],
    description: `Writes a key's public card again. For an external key, the card also gets the
reader key, with which that signer decrypts private releases.`,
    flags: {
      label: option('L', 'the key'),
      output: outputFlag('CARD', 'default L.card'),
      ...signerFlags
    },
    examples: ['--label signer-a --sign-with ssh-agent'],
    run: async (context) => (await import('../commands/keys.ts')).keysCard(context)
  },
  {
    name: 'keys export',
    synopsis: ['--label L'],
    description: `Writes the encrypted key file for transfer to another machine. The feed and signing
journal are not included, so sign with the key on one machine only.`,
    flags: { label: option('L', 'the key to export'), output: outputFlag('FILE', 'default L.key') },
    examples: ['--label signer-a -o signer-a.key'],
    run: async (context) => (await import('../commands/keys.ts')).keysExport(context)
  },
  {
    name: 'keys import',
    synopsis: ['FILE'],
    description: 'Imports a key file written by "keys export".',
    examples: ['signer-a.key'],
    args: { min: 1, max: 1, what: 'a key file' },
    run: async (context) => (await import('../commands/keys.ts')).keysImport(context)
  },
  {
    name: 'init',
    synopsis: ['--name NAME', '--name NAME --card CARD... (--enroller CARD... | --open)'],
    description: `Creates a private network in which you are the only signer. Also creates your
key if you have none, and writes NAME.invite, the secret file with which nodes join.

For several signers, give --card for each. The command then writes a request for the first trust, which is the list of the
network's keys and their roles. Every listed key must sign that request. Such a network is public:
anyone with the join string can follow it, and only nodes with an invite count in a rollout.

Addresses are saved in the home, as defaults for later commands and for invites.`,
    flags: {
      name: option('NAME', 'the name of the network'),
      card: repeatable('CARD', 'a signer, in roles root, release and brake'),
      root: option('K', 'signatures required to change the trust; default a majority'),
      release: option('K', 'signatures required for a release; default a majority'),
      brake: option('K', 'signatures required for a brake; default 1'),
      enroller: repeatable('CARD', 'a key that may invite nodes'),
      private: toggle('encrypt releases; the default unless --card, --solo or --open is given'),
      open: toggle(
        'count the reports of every node, without invites; rollouts are then slower, and never halt by themselves'
      ),
      beacon: repeatable(
        'CARD',
        'a key for "beacon run", which lets nodes detect withheld updates'
      ),
      draw: repeatable('CARD', 'a key that may randomise the rollout order'),
      builder: repeatable('ORG=CARD', 'a builder that attests releases for an organisation'),
      attest: option('N', 'organisations that must attest a release; default 1 with builders'),
      access: option(
        'any|members',
        'who may connect: anyone, or only members and signers; default members if private'
      ),
      ...trustFlags,
      output: outputFlag('REQ', 'default t1.req'),
      ...section('Single signer', {
        solo: toggle(
          'a single signer, with encryption only if --private and an invite only if --slots is given'
        ),
        slots: option('N', 'the most nodes that can ever join with NAME.invite; default 65535'),
        memory,
        ...keyFlags
      }),
      ...addressFlags
    },
    dailyFlags: ['name', 'bootstrap', 'advertise', 'port'],
    examples: [
      '--name shop',
      '--name demo --card a.card --card b.card --card c.card --enroller a.card'
    ],
    run: async (context) => (await import('../commands/init.ts')).init(context)
  },
  {
    name: 'join',
    synopsis: ['[JOIN]'],
    description: `Joins a network: saves the join string and syncs with peers. Without JOIN,
prints the current join string, with which others can join.`,
    flags: { timeout: option('D', 'how long to wait for peers; default 10s'), ...networkFlags },
    args: { min: 0, max: 1, what: 'one join string' },
    run: async (context) => (await import('../commands/join-seed.ts')).join(context)
  },
  {
    name: 'trust show',
    description: 'Shows the current roles and expiry. "review" shows a trust that is proposed.',
    flags: syncFlags,
    run: async (context) => (await import('../commands/trust.ts')).trustShow(context)
  },
  {
    name: 'trust propose',
    description: `Changes or renews the trust. The root keys of both the current and the new trust must sign
it. The roles are root, release, brake, beacon, draw, build and enrol.${decisionHelp}`,
    flags: {
      add: repeatable('ROLE=CARD', 'add a key to a role; a builder as build=ORG=CARD'),
      drop: repeatable('ROLE=LABEL', 'remove a key from a role'),
      private: toggle('encrypt later releases; this cannot be undone'),
      access: option('any|members', 'who may connect: anyone, or only members and signers'),
      'new-feed': toggle("replace this machine's feed, if it is lost or has forked"),
      card: repeatable('CARD', 'list the reader key of an external signer, from "keys card"'),
      ...nextTrustFlags
    },
    examples: ['--drop release=signer-c --add release=signer-d.card'],
    run: async (context) => (await import('../commands/trust.ts')).trustPropose(context)
  },
  {
    name: 'trust rotate',
    synopsis: ['--drop LABEL --add CARD'],
    description: `Replaces a signer in all of their roles. The old signer's invites stay valid,
and the new signer signs the live releases. If the new key is on another machine, run "sign REQ"
there and pass the signatures to "trust commit".${decisionHelp}`,
    flags: {
      drop: option('LABEL', 'the signer to remove'),
      add: option('CARD', 'the signer to add'),
      planned: toggle('the old key is not lost or stolen, so its invites need no replacement'),
      ...nextTrustFlags
    },
    examples: ['--drop signer-b --add signer-d.card'],
    run: async (context) => (await import('../commands/trust.ts')).trustRotate(context)
  },
  {
    name: 'trust revoke',
    synopsis: ['LABEL...'],
    description: `Removes signers from all of their roles.${decisionHelp}`,
    flags: nextTrustFlags,
    examples: ['signer-c'],
    args: { min: 1, max: 64, what: 'the label of a signer' },
    run: async (context) => (await import('../commands/trust.ts')).trustRevoke(context)
  },
  {
    name: 'invite',
    description: `Writes an invite, a secret file with which nodes join the network. Needs a
key with the role enrol. The invite contains the addresses saved by "init", unless others are
given.`,
    flags: {
      slots: option('N', 'the number of nodes that may use it; default 1'),
      count: option('N', 'write N invites, one for each machine, numbered as in NAME-1.invite'),
      label: repeatable('K=V', 'a label for its nodes'),
      weight: option(
        'W',
        `1 to 65535: the relative importance of each of its nodes; default 1. Heavier nodes upgrade
        later; votes and eras are weighted`
      ),
      env: repeatable('CHANNEL', "its nodes can read only this channel's variables; default all"),
      until: option('D', 'the invite cannot be redeemed after D'),
      vote: toggle('each of its slots may vote on releases that ask for votes'),
      alone: toggle(
        'stay offline; in a private network, "seed" or "release" sends the key record later'
      ),
      'no-addresses': toggle('leave out the addresses'),
      output: outputFlag('FILE', 'default NAME.invite'),
      ...addressFlags,
      ...keyFlags
    },
    examples: ['--slots 20 --label operator=demo -o demo.invite', '--count 20 -o web.invite'],
    run: async (context) => (await import('../commands/invite.ts')).invite(context)
  },
  {
    name: 'rekey',
    synopsis: ['[INVITE...]'],
    description: `Updates who can read a private network's releases, with one enrol key. Run this
command after you add or remove a signer; "invite" and "revoke" update the readers by themselves.
If you have just made the network private, pass every invite file that is in use.`,
    flags: {
      alone: toggle('stay offline; "seed" or "release" publishes it later'),
      ...keyFlags,
      ...networkFlags
    },
    examples: ['demo.invite'],
    args: { min: 0, max: 2_048, what: 'invite files' },
    run: async (context) => (await import('../commands/rekey.ts')).rekey(context)
  },
  {
    name: 'revoke',
    synopsis: ['(NODE | INVITE[:SLOT])...', 'INVITE --move-to FILE', '--departed DURATION'],
    description: `Revokes nodes, invites or single slots immediately, with one enrol key. NODE is
a name or key that "nodes" shows or has shown. INVITE is an invite file, or the key or key prefix
of a locally issued invite. A node stays a member until it is revoked, even after its invite has
expired.`,
    flags: {
      'move-to': option(
        'FILE',
        "first move the invite's nodes to this invite, which is created if it does not exist"
      ),
      departed: option(
        'DURATION',
        'revoke the single-slot invites of nodes that peers have not heard for this long'
      ),
      ...deliveryFlags
    },
    examples: ['web-7', 'demo.invite:3 --alone', 'demo.invite --move-to new.invite'],
    args: { min: 0, max: 64, what: 'a node or an invite' },
    run: async (context) => (await import('../commands/revoke.ts')).revoke(context)
  }
]
