/** Commands that review, sign, commit and list statements. */
import { option, outputFlag, repeatable, toggle } from '../../shared/flag-spec.ts'
import type { Command } from '../../shared/program.ts'
import {
  askFlag,
  keyFlags,
  networkFlags,
  oneRelease,
  ownBuildFlags,
  reachFlags,
  signerFlags,
  signFlags,
  syncFlags
} from './shared-flags.ts'

const request = { min: 1, max: 1, what: 'a request file or the id of a statement' }
const requestAndSignatures = { ...request, max: 256 }

export const signingCommands: readonly Command[] = [
  {
    name: 'review',
    synopsis: ['NAME|REQ|ID'],
    description: `Shows a request, decoded from the bytes that will be signed, and the changes
since the last release: files, hooks, state, outbound connections, policy, plan, attestations and
roles.`,
    flags: {
      build: repeatable(
        '[P=]DIR',
        'your own build, for platform P: its digest and core key must match the release'
      ),
      ...ownBuildFlags,
      ...keyFlags,
      ...syncFlags
    },
    examples: ['r1.req --build ./my-build'],
    args: request,
    run: async (context) => (await import('../commands/sign.ts')).review(context)
  },
  {
    name: 'sign',
    synopsis: ['[NAME]', 'REQ|ID'],
    description: `Without an argument, lists the requests that other signers hold open with --ask.
With NAME, shows the review of one, asks for confirmation and sends your signature to its author.
NAME is the request's id, its version or its kind, such as "abort". With --yes, give the id or
--build.

With a request file or a stored statement, writes a signature file for each eligible local key
instead. That works offline. A key listed only in the next trust can also sign a release: pass
its signature when committing that trust.`,
    flags: { ...signFlags, ...keyFlags, ...syncFlags },
    examples: ['2.0.0 --build ./my-build', 'r1.req --build ./my-build -o r1.b.sig'],
    args: { ...request, min: 0 },
    run: async (context) => (await import('../commands/sign.ts')).sign(context)
  },
  {
    name: 'verify',
    synopsis: ['REQ|ID [SIG]...'],
    description: 'Lists present and missing signatures. Exits 10 if the quorum is not met.',
    flags: syncFlags,
    examples: ['r1.req r1.a.sig r1.b.sig'],
    args: requestAndSignatures,
    run: async (context) => (await import('../commands/sign.ts')).verify(context)
  },
  {
    name: 'commit',
    synopsis: ['REQ|ID [SIG]...'],
    description: `Publishes a request that has enough signatures, and waits until peers have a
copy. For a release, run this command in the home that packed the files.

When you commit a trust, you can also pass the new signers' signatures on existing releases. Those
signatures count under the new trust, and are published after it.`,
    flags: {
      ask: askFlag,
      seeds: option('N', 'the number of peers to wait for; default 2'),
      alone: toggle('stay offline, as for the first release'),
      drop: repeatable('RELEASE', 'allow a new trust to leave RELEASE without a quorum'),
      'drop-revocations': toggle('allow a new trust to end the revocations that it does not list'),
      timeout: option('D', 'how long to wait for peers; default 10m'),
      ...keyFlags,
      ...networkFlags
    },
    examples: ['r1.req r1.a.sig r1.b.sig --alone'],
    args: requestAndSignatures,
    run: async (context) => (await import('../commands/sign.ts')).commit(context)
  },
  {
    name: 'attest',
    synopsis: ['RELEASE (--build TREE | --recipe)'],
    description: `Attests that your build of the source has the same digest as the released tree. The
attestation is sent to peers, and appended to the builder's feed if the trust lists it.`,
    flags: {
      build: option('TREE', 'your own build of the same source'),
      recipe: toggle("fetch the release's source and build it in an offline sandbox"),
      ...ownBuildFlags,
      dispute: toggle(
        'report that your build differs, which blocks the release until a quorum resumes it'
      ),
      ...reachFlags,
      ...keyFlags,
      ...networkFlags
    },
    examples: ['cque4cxk --build ./my-build --key builder-a'],
    args: oneRelease,
    run: async (context) => (await import('../commands/brake-attest.ts')).attest(context)
  },
  {
    name: 'endorse',
    synopsis: ['RELEASE'],
    description: `Endorses a release with the external key named in its policy, such as an auditor's.
Nodes check the endorsement before each install, in addition to the quorum. With --sign-with no
local key is needed.`,
    flags: {
      for: option('D', 'validity period; default the lifetime of the release'),
      'take-back': toggle('withdraw an earlier endorsement'),
      ...reachFlags,
      ...signerFlags,
      ...networkFlags
    },
    examples: ['cque4cxk --for 30d --sign-with "ssh auditor ./sign.sh"'],
    args: oneRelease,
    run: async (context) => (await import('../commands/endorse.ts')).endorse(context)
  },
  {
    name: 'beacon run',
    synopsis: ['--key LABEL'],
    description: `Publishes a beacon at intervals, until you stop the command. A beacon is a
signed summary of the network's current statements, from which a node can tell that it is missing
an update. A beacon can make nodes wait, but cannot make them install anything.`,
    flags: {
      key: option('LABEL', 'a key of role beacon'),
      every: option('D', '1m to 30m, with 10% jitter; default 10m'),
      ...signerFlags,
      ...networkFlags
    },
    examples: ['--key beacon-a --passphrase-fd 3 3</run/keys/beacon-a'],
    run: async (context) => (await import('../commands/beacon.ts')).beaconRun(context)
  },
  {
    name: 'log',
    description: 'Lists stored statements, brakes, attestations and beacons, oldest first.',
    flags: syncFlags,
    run: async (context) => (await import('../commands/log.ts')).log(context)
  },
  {
    name: 'show',
    synopsis: ['ID'],
    description: 'Shows a statement, brake, attestation or beacon, and its signers.',
    flags: {
      output: outputFlag('REQ', 'write the statement as a request for another signer'),
      ...syncFlags
    },
    examples: ['cque4cxk -o r1.req'],
    args: { min: 1, max: 1, what: 'the id of a statement' },
    run: async (context) => (await import('../commands/log.ts')).show(context)
  }
]
