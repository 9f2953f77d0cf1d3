import { ceremonyPages, network, secret } from './signing-pages.ts'

/** One page per command, by its name. */
export const pages: Readonly<Record<string, string>> = {
  ...ceremonyPages,
  join: `Usage: ota-publish join [JOIN]

Follows a network from this home: keeps the join string and asks peers for the trust, 10 s or
--timeout. Without JOIN: prints the newest join string with its checkpoint.${network}

Example:
    $ ota-publish join
`,
  invite: `Usage: ota-publish invite [--slots N] [--label K=V]... [--weight W] [--until D] [--vote]
                          [-o FILE]

Writes an invite for N nodes, signed by a key of role enrol. The file is a secret.
  --weight W                 1 to 65535: the relative importance of each of its nodes;
                             default 1. Heavy nodes go later, votes and eras count by weight
  --until D                  no certificates from it after D
  --vote                     each of its slots may vote on releases that ask for votes
  --key LABEL                which key signs
  -o, --output FILE          default NAME.invite${secret}

Example:
    $ ota-publish invite --slots 20 --label operator=demo -o demo.invite
`,
  pack: `Usage: ota-publish pack TREE [--platform P] [--patch-from RELEASE]... [-o PACK]
       ota-publish pack --git REPO [--tag T] | --source DIR [--into DIR] [-o SOURCE]

TREE is a folder, an archive (.tar, .tgz, ...), or one program with its ota.json beside it. Reads it
as it will be released: checks it and its ota.json, prints tree digest and core key, makes patches
from earlier releases and a solid stream, and tells what each update and a first install will cost.
A folder must stay as it is until it is committed, and the commit is made from this home.
Warns of files that cost more than they need: ARCHIVE_INSIDE, INCOMPRESSIBLE, NOT_DELTA_ABLE.
  --platform P               default this machine's, as linux-x64
  --exclude PATTERN          leave out matching paths (gitignore syntax), in addition to those in
                             TREE/.otaignore; repeatable. Possible secrets that remain are reported
  --patch-from RELEASE       a release to make a patch from, at most 8; default the last three of
                             each channel whose folder is unchanged or that lie in this home's store
  --patch-memory SIZE        as 512M or 2G: less memory, smaller windows; default as needed, to 2G
  --signatures DIR           files that lie beside what was built, as code signatures: another
                             stage, that "review", "sign" and "attest" take beside --build
  --no-patches               neither patches nor solid stream: ready in seconds, and nodes fetch
                             what they lack chunk by chunk
  -o, --output PACK          default NAME-PLATFORM.pack
The second form bundles the source, with ota-build.json at its top, checks it as every builder will,
and gives "propose" what it needs. It takes git and a jail (bubblewrap, or user namespaces).
  --git REPO --tag T         the commit of that tag; default HEAD
  --source DIR               the files of DIR, without history
  --into DIR                 builds it too, twice, and leaves the tree in DIR: pack that

Example:
    $ ota-publish pack ./build -o app.pack
    $ ota-publish pack --git . --tag v1.2.0 -o app.source
`,
  propose: `Usage: ota-publish propose PACK... [SOURCE] --kind params|code|stateful [--channel C]
                           [-o REQ]

A release as a request: the plan compiled, the next number of its channel taken. One pack for each
platform; a node fetches its own only. With SOURCE builders can attest with --recipe.
  --kind K                   code; params: settings alone; stateful: its state changes its form
  --channel C                default stable
  --plan P                   standard, short, small, urgent, or a policy FILE (JSON or TOML)
  --nodes N                  size of the fleet; default what the last command online counted,
                             else as the last release was planned for
  --label VERSION            default the version in ota.json
  --notes FILE               release notes, at most 1 KiB
  --supersedes RELEASE       ends that rollout where it is
  --fixes RELEASE            ends it and moves its nodes first
  --floor RELEASE|self       no node goes below it
  --draw LABEL,...           whose one-time values draw the order
  --seq N                    a number above the last one; default the next nobody here has signed
  -o, --output REQ           default C-SEQ.req

Example:
    $ ota-publish propose app.pack --kind code --notes NOTES.md -o r1.req
`,
  rehearse: `Usage: ota-publish rehearse [--plan PRESET|FILE] [--nodes N] [--effect E] [--runs R]

Runs a rollout on a simulated fleet that decides as real nodes do. Nothing is signed or sent; the
same seed gives the same result.
  --plan P                   standard, short, small, urgent, or a policy FILE; default by size
  --nodes N                  1 to 1000000, default 10000
  --base SHARE               nodes that fail in a bake though nothing is wrong, old and new; 1%
  --effect none|crash=5x|latency=+20%|restart=+1%
                             the new version fails so many times as often, or answers so much
                             later; or whatever is started fails by so much more, old and new;
                             default none. crash=50x@3 strikes only those of eight groups whose
                             label is group = 3
  --partition 30%@2h+6h      so many nodes are cut off, from when after the release, how long
  --offline SHARE            so many nodes are switched off for half of each day
  --liars 2%[:failed|ok|controls|silent|lost]
                             so many say "failed" of the new version (the default), or "ok", or as
                             controls "failed", or nothing at all, or nothing of the new version
  --tiers 30%,10%            so many nodes are declared normal, and critical: they go later
  --shadows 30%[:failed|unable]
                             on so many it fails in the first shadows, as it would in earnest, or
                             they cannot look; default: all pass, as load is not seen in one
  --runs R                   1 to 10000 plays with seeds N, N+1, ...; default 1
  --seed N                   a whole number from 0; default 1
  --html FILE                a page with plots that needs nothing else

Example:
    $ ota-publish rehearse --nodes 10000 --effect crash=5x --seed 1
`,
  seed: `Usage: ota-publish seed [RELEASE]... [--mirror DIR] [--upload SIZE]

Serves statements, trees and patches until it is stopped; default the last ten releases of each
channel. The cores of older ones are dropped.
  --mirror DIR               keeps a folder up to date meanwhile, as "export --mirror" writes it
                             once
  --upload SIZE              trees and patches take at most so much a second, as 500kB or 2MB;
                             statements are never held${network}

Example:
    $ ota-publish seed
`,
  export: `Usage: ota-publish export [RELEASE] -o FILE | --mirror DIR

Writes a bundle for offline nodes: all statements, and the bytes of RELEASE for every
platform with its patches; without RELEASE, of the newest release of each channel. A node judges
it as if a peer had brought it: ota-node import FILE. Prints the newest join string with its
checkpoint.
  -o, --output FILE          a file that is there already is replaced
  --mirror DIR               instead: brings a folder up to date, with the last ten releases of each
                             channel, that a plain web server or a share gives to nodes ([mirrors]
                             urls of their configuration); with RELEASE, the others stay as they are

Example:
    $ ota-publish export -o r8.bundle
`,
  watch: `Usage: ota-publish watch [RELEASE] [--once]

Where the rollout of each channel is, as this read-only peer sees it: stage, evidence, brakes,
disputes, freshness. At a halt it asks on a terminal whether to draft and sign the abort; elsewhere
it prints the command. Ends with 0 whatever it sees; with --json the state is in the data.
  --once                     print once, after syncing with peers
  --key LABEL                which key signs an abort${secret}${network}

Example:
    $ ota-publish watch --once
`,
  pause: `Usage: ota-publish pause RELEASE [--reason TEXT] [-o REQ]

Stops nodes from starting the release until it is resumed.

Example:
    $ ota-publish pause cque4cxk --reason "looking into it" -o pause.req
`,
  abort: `Usage: ota-publish abort RELEASE [--floor RELEASE|self] [--reason TEXT] [-o REQ]

Ends a rollout permanently; nodes roll back over ten minutes.

Example:
    $ ota-publish abort cque4cxk --reason "loses data" -o abort.req
`,
  resume: `Usage: ota-publish resume RELEASE [--lift ID]... [--exclude KEY]... [-o REQ]

Lifts blocks on a release, or continues after a halt. Brakes and disputes of single keys
are listed as this home last heard them; with --peers or --bootstrap peers are asked first.
  --lift ID                  what to lift; default: asks for each
  --exclude KEY              a reporting key that no longer counts
  --reason TEXT              for people${network}

Example:
    $ ota-publish resume cque4cxk --lift 8yqe3w5n -o resume.req
`,
  widen: `Usage: ota-publish widen RELEASE --to STAGE [--reason TEXT] [-o REQ]

Skips waiting: a quorum lets the rollout go on to a later stage of its signed plan. The first bake,
a halt, a brake or a pause are never skipped.
  --to STAGE                 2 to the last, as "watch" counts them

Example:
    $ ota-publish widen cque4cxk --to 3 --reason "baked over the weekend" -o widen.req
`,
  brake: `Usage: ota-publish brake RELEASE --reason TEXT [--for D] [--key LABEL]

One brake key acts at once: no node starts or widens the release, nobody takes it back. It ends by
itself; the stage then bakes again. One at a time per key and release, three per key and epoch.
  --reason TEXT              for people, at most 96 bytes; "security: TEXT", "data-loss: TEXT" and
                             "outage: TEXT" say what kind it is
  --for D                    1m to 24h, from when a node hears it; default 24h
  --key LABEL                which key, if several here may
  --reach N                  ends when N peers have it, 1 to 8; default 1
  --alone                    do not go online: "seed" or "watch" passes it on
  --timeout D                default 60s; the brake stays here and goes out later
  --sign-with CMD|ssh-agent  as "sign"${secret}${network}

Example:
    $ ota-publish brake cque4cxk --reason "security: keys leak into the log" --for 6h
`,
  attest: `Usage: ota-publish attest RELEASE (--build TREE | --recipe) [--platform P] [--key LABEL]

A builder says that the source gave the released tree: DIR is packed, and only the same digest is
attested. It goes to peers, and on the builder's own feed if the trust lists that.
  --build TREE               your own build of the same source; --signatures DIR: as "pack"
  --exclude PATTERN          leave paths out of --build, as in "pack"
  --recipe                   fetches the source of the release and builds it in a jail, offline
  --platform P               which platform DIR is, if the release has several
  --dispute                  your build differs: say so to all nodes, which blocks the release until
                             a quorum resumes it
  --key LABEL                which key, if several here may
  --reach N --alone          as "brake"
  --timeout D                default 60s
  --sign-with CMD|ssh-agent  as "sign"${secret}${network}

Example:
    $ ota-publish attest cque4cxk --build ./my-build --key builder-a
`,
  endorse: `Usage: ota-publish endorse RELEASE [--for D] [--take-back] [--sign-with CMD]

The one key outside of the trust that the policy of a release names (an auditor, a contract's
signer) says yes to it: beside the quorum, and asked for again before each install. The key need not
lie here: CMD gets the bytes on its stdin and prints the raw signature.
  --for D                    how long it counts; default as long as the release
  --take-back                withdraw an earlier endorsement
  --reach N --alone          as "brake"
  --timeout D                default 60s
  --sign-with CMD|ssh-agent  as "sign"${secret}${network}

Example:
    $ ota-publish endorse cque4cxk --for 30d --sign-with "ssh auditor ./sign.sh"
`,
  revoke: `Usage: ota-publish revoke INVITE[:SLOT]... [--key LABEL]

Ends invites, or single slots of them, at once with one key of role enrol: the nodes in them count
as absent. Certificates have no other end.
  INVITE                     an invite file, or the key of an invite made here, or its beginning
  --key LABEL                which key, if several here may
  --seeds N                  ends when N peers have it; default 1
  --alone                    do not wait for others
  --timeout D                default 10m
  --sign-with CMD|ssh-agent  as "sign"${secret}${network}

Example:
    $ ota-publish revoke demo.invite:3 --alone
`,
  'era announce': `Usage: ota-publish era announce NAME [--share 95%] [--notice 7d] [-o REQ]

Tells the fleet that an era comes, as a request. From then on each node says whether the release it
runs supports it ("eras" in its ota.json), and warns where it does not. Nothing switches yet.
  --share S                  how much of the fleet must support it before it is dated; default 95%
  --censuses N               in how many hourly censuses in a row, 1 to 4; default 3
  --notice D                 from its date being set to its beginning; 72h or more, default 7d
  -o, --output REQ           default era-NAME-N.req

Example:
    $ ota-publish era announce mesh-2 -o mesh-2.req
`,
  'era date': `Usage: ota-publish era date NAME (--at TIME | --at-counter NAME:N) [--force] [-o REQ]

Sets when an announced era begins, or moves that: all nodes switch then, and one whose release does
not support it stops its app. Refused (exit 40) while too few support it, as peers tell.
  --at TIME                  8d, 2026-11-21T18:00 (local) or 2026-11-21T18:00:00Z
  --at-counter NAME:N        a counter that the app tells, as a block height: height:120000
  --force                    whatever the share is; the quorum signs that it asks for none
  --if-short postpone|fail   signed ahead of its share: the fleet locks it in a day before, or it
                             waits for another date, or is given up
  -o, --output REQ           default era-NAME-N.req${network}

Example:
    $ ota-publish era date mesh-2 --at 8d -o date.req
`,
  'era cancel': `Usage: ota-publish era cancel NAME [--force] [-o REQ]

Cancels an era that has not begun yet.
  --force                    also in its last 48 hours: disconnected nodes will still begin it
  -o, --output REQ           default era-NAME-N.req

Example:
    $ ota-publish era cancel mesh-2 -o cancel.req
`,
  'era show': `Usage: ota-publish era show

Every era, when it begins, and how much of the fleet supports it, as peers tell.${network}

Example:
    $ ota-publish era show
`,
  'beacon run': `Usage: ota-publish beacon run --key LABEL [--every D]

Follows the network and publishes its state every 10 minutes, so that a node missing updates
notices. A beacon can only make nodes wait. Runs until it is stopped, in a home of its own.
  --every D                  1m to 30m, a tenth more or less; default 10m
  --sign-with CMD|ssh-agent  as "sign"${secret}${network}

Example:
    $ ota-publish beacon run --key beacon-a --passphrase-fd 3 3</run/keys/beacon-a
`,
  log: `Usage: ota-publish log

Every statement this home holds, oldest first, and single-key evidence: brakes, attestations,
beacons.

Example:
    $ ota-publish log
`,
  show: `Usage: ota-publish show ID [-o REQ]

One statement and who signed it, or a brake, attestation or beacon.
  -o, --output REQ           a statement as a request, for a signer who is not here

Example:
    $ ota-publish show cque4cxk -o r1.req
`,
  version: `Usage: ota-publish version

Example:
    $ ota-publish version
`
}
