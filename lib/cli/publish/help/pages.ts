import { fleetPages } from './fleet-pages.ts'
import { releasePages } from './release-pages.ts'
import { signingPages, addresses, network, secret } from './signing-pages.ts'

/** Help pages by command name. */
export const pages: Readonly<Record<string, string>> = {
  ...signingPages,
  ...releasePages,
  ...fleetPages,
  join: `Usage: ota-publish join [JOIN]

Joins a network: saves the join string and syncs with peers, waiting 10 s or --timeout.
Without JOIN, prints the latest join string with its checkpoint.${network}

Example:
    $ ota-publish join
`,
  invite: `Usage: ota-publish invite [--slots N] [--label K=V]... [--weight W] [--until D] [--vote]
                          [-o FILE]

Writes an invite for N nodes, signed by a key of role enrol. The file is a secret.
  --weight W                 1 to 65535: the relative importance of each of its nodes;
                             default 1. Heavier nodes upgrade later; votes and eras are weighted
  --until D                  the invite cannot be redeemed after D
  --vote                     each of its slots may vote on releases that ask for votes
  --key LABEL                the key to sign with
  -o, --output FILE          default NAME.invite${secret}
The invite carries the addresses saved by "init", or these:${addresses}
  --no-addresses             leave them out

Example:
    $ ota-publish invite --slots 20 --label operator=demo -o demo.invite
`,
  pack: `Usage: ota-publish pack TREE [--platform P] [--patch-from RELEASE]... [-o PACK]
       ota-publish pack --git REPO [--tag T] | --source DIR [--into DIR] [-o SOURCE]

Prepares TREE for release. TREE is a folder, an archive (.tar, .tgz, ...), or an executable with an
ota.json next to it. Validates it, prints its tree digest and core key, creates patches from earlier
releases and a solid stream, and reports download sizes. Leave the folder unchanged until the
release is committed, and commit from this home. Warns about files that inflate downloads:
ARCHIVE_INSIDE, INCOMPRESSIBLE, NOT_DELTA_ABLE.
  --platform P               target platform, such as linux-x64, or any for a portable program;
                             default any for a data release, else this machine's
  --exclude PATTERN          leave out matching paths (gitignore syntax), in addition to those in
                             TREE/.otaignore; repeatable. Possible secrets that remain are reported
  --patch-from RELEASE       create a patch from RELEASE, at most 8; default the last three releases
                             of each channel that are available locally
  --compression fast|best    fast saves minutes on a large tree; default best
  --patch-memory SIZE        memory limit for patching, such as 512M; default as needed, up to 2G
  --signatures DIR           add files created after the build, such as code signatures; pass the
                             same flag with --build to "review", "sign" and "attest"
  --no-patches               skip patches and the solid stream; packing is faster, and nodes
                             download the missing chunks
  -o, --output PACK          default NAME-PLATFORM.pack
The second form bundles and validates source code for "propose". The source must have ota-build.json
at its root. Requires git and a sandbox (bubblewrap or user namespaces).
  --git REPO --tag T         the commit of that tag; default HEAD
  --source DIR               the files of DIR, without history
  --into DIR                 also build it twice and write the tree to DIR, ready to pack

Example:
    $ ota-publish pack ./build -o app.pack
    $ ota-publish pack --git . --tag v1.2.0 -o app.source
`,
  propose: `Usage: ota-publish propose PACK... [SOURCE] --kind params|code|stateful [--channel C]
                           [-o REQ]

Drafts the next release of a channel and writes a signing request. Pass one pack per platform; each
node downloads only its own. With SOURCE, builders can attest with --recipe.
  --kind K                   code, params (settings only) or stateful (changes the state format)
  --channel C                default stable
  --plan P                   standard, short, small, urgent, fast, or a policy FILE (JSON or TOML)
  --nodes N                  fleet size; default the count from the last online command, or else the
                             size the last release was planned for
  --label VERSION            default the version in ota.json
  --notes FILE               release notes, at most 1 KiB
  --supersedes RELEASE       end the rollout of RELEASE
  --fixes RELEASE            end the rollout of RELEASE and upgrade its nodes first
  --floor RELEASE|self       the oldest release that nodes may run
  --draw LABEL,...           signers whose one-time values randomise the rollout order
  --seq N                    sequence number, above the last; default the next not signed locally
  -o, --output REQ           default C-SEQ.req
With network options it first syncs with peers, so that the number is unused.${network}

Example:
    $ ota-publish propose app.pack --kind code --notes NOTES.md -o r1.req
`,
  rehearse: `Usage: ota-publish rehearse [--plan PRESET|FILE] [--nodes N] [--effect E] [--runs R]

Runs a rollout on a simulated fleet that decides as real nodes do. Nothing is signed or sent; the
same seed gives the same result.
  --plan P                   standard, short, small, urgent, fast, or a policy FILE; default by size
  --nodes N                  1 to 1000000, default 10000
  --base SHARE               baseline failure rate per bake, on either version; default 1%,
                             or 0 with traffic unless the effect is crash
  --traffic N                requests per second and node, 0 to 1000, with 1% errors and four
                             outages a day; default 10 if the effect or plan needs it, else 0
  --effect none|crash=5x|errors=5x|latency=3x|latency=+20%|restart=+1%
                             crash multiplies the new version's failure rate, and errors its failed
                             requests; latency slows its responses; restart adds failures to any
                             restart, on either version;
                             default none. crash=50x@3 affects only group 3 of eight
  --partition 30%@2h+6h      disconnect 30% of nodes, 2h after the release, for 6h
  --offline SHARE            share of nodes that are offline for half of each day
  --liars 2%[:failed|ok|controls|silent|lost]
                             share of nodes that misreport: "failed" (default) or "ok" for the new
                             version, "failed" as controls, no reports at all (silent), or no
                             reports on the new version (lost)
  --tiers 30%,10%            shares of normal and critical nodes, which upgrade later
  --shadows 30%[:failed|unable]
                             share of nodes where the release fails (in shadows and in production)
                             or shadows cannot run; by default all shadows pass, as they get no load
  --runs R                   1 to 10000 runs with seeds N, N+1, ...; default 1
  --seed N                   random seed, a non-negative integer; default 1
  --html FILE                write a self-contained HTML report with plots

Example:
    $ ota-publish rehearse --nodes 10000 --effect crash=5x --seed 1
`,
  seed: `Usage: ota-publish seed [RELEASE]... [--mirror DIR] [--upload SIZE]

Serves statements, trees and patches until it is stopped; default the last ten releases of each
channel. The cores of older ones are dropped.
  --mirror DIR               also keep a mirror folder up to date; see "export --mirror"
  --upload SIZE              upload limit per second for trees and patches, such as 500kB or 2MB;
                             statements are not limited${network}

Example:
    $ ota-publish seed
`,
  export: `Usage: ota-publish export [RELEASE] -o FILE | --mirror DIR

Writes a bundle for offline nodes: all statements, plus the trees and patches of RELEASE for every
platform (default: each channel's latest that is not aborted). "ota-node import FILE" verifies it like data
from a peer. Prints the latest join string with its checkpoint.
  -o, --output FILE          the bundle to write; replaces an existing file
  --mirror DIR               update a mirror folder with the last ten releases of each channel, or
                             only RELEASE. Serve it from a web server or file share and list it
                             under [mirrors] urls in the node configuration

Example:
    $ ota-publish export -o r8.bundle
`,
  watch: `Usage: ota-publish watch [RELEASE] [--once]

Shows each channel's rollout as a read-only peer: stage, evidence, brakes, disputes and freshness.
After a halt, offers to draft and sign an abort on a terminal, and otherwise prints the command.
Without peers the state is unknown. Exits 0 regardless of the state; use --json to read it.
  --once                     print once, after syncing with peers
  --key LABEL                the key to sign an abort with${secret}${network}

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

Lifts blocks on a release, or continues after a halt. Lists the locally stored brakes and disputes;
with --peers or --bootstrap, syncs with peers first.
  --lift ID                  the block to lift; by default, prompts for each
  --exclude KEY              ignore reports from this key
  --reason TEXT              explanation shown to signers and operators${network}

Example:
    $ ota-publish resume cque4cxk --lift 8yqe3w5n -o resume.req
`,
  widen: `Usage: ota-publish widen RELEASE --to STAGE [--reason TEXT] [-o REQ]

Advances a rollout to a later stage of its signed plan. Requires a quorum. Never skips the first
bake, a halt, a brake or a pause.
  --to STAGE                 stage number as shown by "watch", 2 or higher

Example:
    $ ota-publish widen cque4cxk --to 3 --reason "baked over the weekend" -o widen.req
`,
  brake: `Usage: ota-publish brake RELEASE --reason TEXT [--for D] [--key LABEL]

Holds a rollout immediately with one brake key: nodes do not start, widen or roll back the release.
When the brake expires, the stage bakes again. Each key may have one active brake per release and
issue three per epoch.
  --reason TEXT              explanation, at most 96 bytes; prefix it with "security:", "data-loss:"
                             or "outage:" to set the category
  --for D                    1m to 24h, from when a node receives it; default 24h
  --key LABEL                the key to sign with, if several are eligible
  --reach N                  wait until N peers have it, 1 to 8; default 1
  --alone                    stay offline; "seed" or "watch" publishes it later
  --timeout D                default 60s; on timeout the brake is stored and published later
  --sign-with CMD|ssh-agent  see "sign"${secret}${network}

Example:
    $ ota-publish brake cque4cxk --reason "security: keys leak into the log" --for 6h
`,
  attest: `Usage: ota-publish attest RELEASE (--build TREE | --recipe) [--platform P] [--key LABEL]

Attests that your build of the source has the same digest as the released tree. The attestation is
sent to peers, and appended to the builder's feed if the trust lists it.
  --build TREE               your own build of the same source; --signatures DIR: see "pack"
  --exclude PATTERN          leave paths out of --build, as in "pack"
  --recipe                   fetch the release's source and build it in an offline sandbox
  --platform P               the platform of --build, if the release has several
  --dispute                  report that your build differs, which blocks the release until a quorum
                             resumes it
  --key LABEL                the key to sign with, if several are eligible
  --reach N --alone          see "brake"
  --timeout D                default 60s
  --sign-with CMD|ssh-agent  see "sign"${secret}${network}

Example:
    $ ota-publish attest cque4cxk --build ./my-build --key builder-a
`,
  endorse: `Usage: ota-publish endorse RELEASE [--for D] [--take-back] [--sign-with CMD]

Endorses a release with the external key named in its policy, such as an auditor's. Nodes check the
endorsement before each install, in addition to the quorum. With --sign-with no local key is needed:
CMD reads the bytes on stdin and prints the raw signature.
  --for D                    validity period; default the lifetime of the release
  --take-back                withdraw an earlier endorsement
  --reach N --alone          see "brake"
  --timeout D                default 60s
  --sign-with CMD|ssh-agent  see "sign"${secret}${network}

Example:
    $ ota-publish endorse cque4cxk --for 30d --sign-with "ssh auditor ./sign.sh"
`,
  revoke: `Usage: ota-publish revoke INVITE[:SLOT]... [--key LABEL]

Revokes invites or single slots immediately, with one enrol key. Their nodes count as absent.
Certificates stay valid until they are revoked.
  INVITE                     an invite file, or the key or key prefix of a locally issued invite
  --key LABEL                the key to sign with, if several are eligible
  --seeds N                  wait until N peers have it; default 1
  --alone                    do not wait for peers
  --timeout D                default 10m
  --sign-with CMD|ssh-agent  see "sign"${secret}${network}

Example:
    $ ota-publish revoke demo.invite:3 --alone
`,
  'era announce': `Usage: ota-publish era announce NAME [--share 95%] [--notice 7d] [-o REQ]

Drafts an era announcement. Once it is committed, each node reports whether its release supports the
era ("eras" in ota.json) and warns if it does not. Nothing switches yet.
  --share S                  fleet support required before a date can be set; default 95%
  --censuses N               consecutive hourly censuses with that support, 1 to 4; default 3
  --notice D                 minimum notice before the era begins; 72h or more, default 7d
  -o, --output REQ           default era-NAME-N.req

Example:
    $ ota-publish era announce mesh-2 -o mesh-2.req
`,
  'era date': `Usage: ota-publish era date NAME (--at TIME | --at-counter NAME:N) [--force] [-o REQ]

Sets or moves the start of an announced era. All nodes switch at that time; a node whose release
does not support the era stops its app. Exits 40 if peers report too little support.
  --at TIME                  8d, 2026-11-21T18:00 (local) or 2026-11-21T18:00:00Z
  --at-counter NAME:N        a counter the app reports, such as a block height: height:120000
  --force                    set the date with no minimum support
  --if-short postpone|fail   set the date before support is reached; if support is still short a day
                             before, wait for a new date (postpone) or abandon the era (fail)
  -o, --output REQ           default era-NAME-N.req${network}

Example:
    $ ota-publish era date mesh-2 --at 8d -o date.req
`,
  'era cancel': `Usage: ota-publish era cancel NAME [--force] [-o REQ]

Cancels an era that has not begun yet.
  --force                    allow in the last 48 hours; disconnected nodes will still begin it
  -o, --output REQ           default era-NAME-N.req

Example:
    $ ota-publish era cancel mesh-2 -o cancel.req
`,
  'era show': `Usage: ota-publish era show

Lists each era with its start date and the fleet support reported by peers.${network}

Example:
    $ ota-publish era show
`,
  'beacon run': `Usage: ota-publish beacon run --key LABEL [--every D]

Follows the network and publishes its state every 10 minutes, so that a node missing updates
notices. A beacon can only make nodes wait. Runs until it is stopped.
  --every D                  1m to 30m, with 10% jitter; default 10m
  --sign-with CMD|ssh-agent  see "sign"${secret}${network}

Example:
    $ ota-publish beacon run --key beacon-a --passphrase-fd 3 3</run/keys/beacon-a
`,
  log: `Usage: ota-publish log

Lists stored statements, brakes, attestations and beacons, oldest first.

Example:
    $ ota-publish log
`,
  show: `Usage: ota-publish show ID [-o REQ]

Shows a statement, brake, attestation or beacon, and its signers.
  -o, --output REQ           write the statement as a request for another signer

Example:
    $ ota-publish show cque4cxk -o r1.req
`,
  version: `Usage: ota-publish version

Example:
    $ ota-publish version
`
}
