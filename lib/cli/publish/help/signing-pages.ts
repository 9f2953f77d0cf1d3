/** Help for the flags of commands that go online. */
export const network = `
  --peers HOST:PORT#KEY,...  peers to always connect to
  --bootstrap HOST:PORT,...  DHT nodes to use instead of the public DHT; "none" uses only --peers
  --host ADDRESS --port N    listen address; with a fixed port the peer key is stable
  --invite FILE              claim a slot in a members-only network; needed only once`

export const addresses = `
  --peers HOST:PORT#KEY,...  peers that nodes always connect to
  --bootstrap HOST:PORT,...  DHT nodes to use instead of the public DHT, or "none"
  --host ADDRESS --port N    where this home seeds; nodes connect to it
  --advertise HOST           the name or address that nodes use, if it is not --host`

export const secret = `
  --passphrase-fd N          read the passphrase from a descriptor: --passphrase-fd 3 3<FILE`

const signWithHelp = `
  --sign-with CMD            sign with a program that reads the bytes on stdin and prints a raw
                             64-byte signature; no shell is used, but 'a b' and "a b" quoting works
  --sign-with ssh-agent      sign with an Ed25519 key from the agent at SSH_AUTH_SOCK`

const trustDraftHelp = `
  --need ROLE=K              set the threshold of a role
  --feed KEY                 replace the feed list; repeat for each feed
  --raise-epoch              reset sequence numbers after a fast-forward attack with stolen keys
  --protocol N               minimum gossip version; older nodes stop updating
  --expires D                default 365d
  --number N                 the version; default the next one not seen or signed locally
  --allow-split              allow thresholds that two disjoint groups of signers can meet
  -o, --output REQ           default tN.req`

/** Help pages for the key, trust and signing commands. */
export const signingPages: Readonly<Record<string, string>> = {
  'keys new': `Usage: ota-publish keys new --label L [-o CARD]
       ota-publish keys new --label L --sign-with CMD|ssh-agent --public KEY [-o CARD]

Creates an encrypted signing key and its feed, and writes a public card to share. The feed key has
no authority and is stored unencrypted in the home, mode 0600. With --sign-with the signing key is
external and the key file holds only the draw secret.
  --label L                  1 to 32 of a-z 0-9 . -
  --public KEY               FILE.pub of ssh-keygen -t ed25519, or the key in z32${signWithHelp}
  --memory SIZE              key derivation memory, needed each time the key is unlocked: 64MiB to
                             1GiB, default 256MiB
  -o, --output CARD          default L.card${secret}

Example:
    $ ota-publish keys new --label signer-a
`,
  'keys list': `Usage: ota-publish keys list

Example:
    $ ota-publish keys list --long
`,
  'keys export': `Usage: ota-publish keys export --label L [-o FILE]

Writes the encrypted key file for transfer to another machine. The feed and signing journal are not
included, so sign with the key on one machine only.

Example:
    $ ota-publish keys export --label signer-a -o signer-a.key
`,
  'keys import': `Usage: ota-publish keys import FILE

Imports a key file written by "keys export".

Example:
    $ ota-publish keys import signer-a.key
`,
  init: `Usage: ota-publish init --name NAME --card CARD... (--enroller CARD... | --open) [-o REQ]
       ota-publish init --name NAME --solo [--slots N | --open] [--key LABEL]

Creates a network: writes a request for trust 1, which every listed key must sign.
  --card CARD                a signer, in roles root, release and brake; repeatable
  --root K --release K --brake K   signatures required; default a majority, brake 1
  --enroller CARD            a key that may invite nodes; with --open, anyone may join
  --beacon CARD              an online key that announces the latest state; can only delay nodes
  --draw CARD                a key that may randomise the rollout order
  --builder ORG=CARD         a builder that attests releases for an organisation
  --attest N                 organisations that must attest a release; default 1 with builders
  --access any|members       which peers nodes accept; default any
  --expires D                default 365d
  --allow-split              allow thresholds that two disjoint groups of signers can meet
  --solo                     use one key (created if needed) in every role, then sign and commit
  --slots N                  with --solo, also write NAME.invite for up to N nodes
  --memory SIZE              key derivation memory for --solo; see "keys new"
  -o, --output REQ           default t1.req${secret} (--solo)
These settings are saved in the home, as defaults for later commands and for invites:${addresses}

Example:
    $ ota-publish init --name demo --card a.card --card b.card --card c.card --enroller a.card
`,
  'trust show': `Usage: ota-publish trust show

Shows the current roles and expiry. "review" shows a trust that is proposed.

Example:
    $ ota-publish trust show
`,
  'trust propose': `Usage: ota-publish trust propose [--add ROLE=CARD]... [--drop ROLE=LABEL]...

Drafts the next trust. The root keys of both the current and the new trust must sign it.
Roles: root release brake beacon draw build enrol; add a builder as build=ORG=CARD.${trustDraftHelp}

Example:
    $ ota-publish trust propose --drop release=signer-c --add release=signer-d.card
`,
  'trust rotate': `Usage: ota-publish trust rotate --drop LABEL --add CARD [-o REQ]

Replaces a signer in all of their roles. The new signer also signs the live releases ("sign ID" or
"sign REQ"); pass those signatures to "trust commit" with the others.
  --drop LABEL               the signer to remove
  --add CARD                 the signer to add${trustDraftHelp}

Example:
    $ ota-publish trust rotate --drop signer-b --add signer-d.card -o t2.req
`,
  'trust revoke': `Usage: ota-publish trust revoke LABEL... [--need ROLE=K]... [-o REQ]

Removes signers from all of their roles.${trustDraftHelp}

Example:
    $ ota-publish trust revoke signer-c -o t2.req
`,
  review: `Usage: ota-publish review REQ|ID [--build DIR]... [--platform P]

Shows a request, decoded from the bytes that will be signed, and the changes since the last release:
files, hooks, state, egress, policy, plan, attestations and roles.
  --build DIR                your own build: its digest and core key must match the release
  --build P=DIR              the same, one for each platform
  --exclude PATTERN          leave paths out of --build, as in "pack"
  --signatures DIR           code signatures to add to --build; see "pack"
  --platform P               the platform of --build, if the release has several

Example:
    $ ota-publish review r1.req --build ./my-build
`,
  sign: `Usage: ota-publish sign REQ|ID [--key LABEL] [--build DIR] [-o SIG]

Shows the review, asks for confirmation and writes a signature file for each eligible local key.
Works offline. A key listed only in the next trust can also sign a release: pass its signature when
committing that trust.
  --build DIR                sign only if your own build matches; use P=DIR for platform P
  --exclude PATTERN          leave paths out of --build, as in "pack"
  --signatures DIR           code signatures to add to --build; see "pack"
  --platform P               the platform of --build, if the release has several
  --key LABEL                the key to sign with, if several are eligible
  --append                   also append the signature to your feed${signWithHelp}
  -o, --output SIG           default REQ.LABEL.sig${secret}
                             for several keys, one line each in prompt order

Example:
    $ ota-publish sign r1.req --build ./my-build -o r1.b.sig
`,
  verify: `Usage: ota-publish verify REQ|ID [SIG]...

Lists present and missing signatures. Exits 10 if the quorum is not met.

Example:
    $ ota-publish verify r1.req r1.a.sig r1.b.sig
`,
  commit: `Usage: ota-publish commit REQ|ID [SIG]... [--seeds N | --alone]

Validates the signed request, builds tree and patch cores from the local packs, appends to every
live local feed, and waits until N peers (default 2) have all trees. When committing a trust, you
can also pass signatures for stored releases: they count under that trust and are published after
it.
  --alone                    do not wait for peers, as for the first release
  --drop RELEASE             allow a new trust to leave RELEASE without a quorum
  --timeout D                default 10m${network}

Example:
    $ ota-publish commit r1.req r1.a.sig r1.b.sig --alone
`
}
