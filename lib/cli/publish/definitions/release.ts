/** Commands that pack, draft and publish releases. */
import { option, outputFlag, repeatable, section, toggle } from '../../shared/flag-spec.ts'
import type { Command } from '../../shared/program.ts'
import { askFlag, keyFlags, networkFlags } from './shared-flags.ts'

const packFlags = {
  platform: option(
    'P',
    `the nodes' platform, such as linux-x64, or "any" for a portable program. The default is this
    machine's platform for a program, "any" for a data release, and all of an image's platforms`
  ),
  exclude: repeatable(
    'PATTERN',
    'leave out matching paths (gitignore syntax), in addition to those in .otaignore'
  ),
  'allow-secret': repeatable('PATH', 'publish a file or folder that looks like a secret'),
  'allow-secrets': toggle('publish all such files'),
  compression: option(
    'fast|best',
    'best makes downloads smaller but can take minutes; default fast'
  ),
  'patch-from': repeatable(
    'RELEASE',
    `create a patch from RELEASE, at most 8; default the last three releases of this app in
    each channel that are available locally`
  ),
  'patch-memory': option(
    'SIZE',
    'memory limit for patching, such as 512M; default up to 2G per core'
  ),
  'no-patches': toggle(
    `create neither patches nor the compressed archive for first installs; packing is faster, and
    nodes download the missing chunks`
  ),
  signatures: option(
    'DIR',
    `add files created after the build, such as code signatures; pass the same flag with --build to
    "review", "sign" and "attest"`
  )
}

const sourceFlags = section('Source', {
  git: option('REPO', 'bundle a commit of this repository, without its history'),
  tag: option('T', 'the tag of that commit; default HEAD'),
  source: option('DIR', 'bundle the files of DIR'),
  into: option('DIR', 'also build it twice and write the tree to DIR, ready to pack')
})

const draftFlags = {
  channel: option('C', 'the channel; default stable'),
  plan: option(
    'P',
    'auto (default), fast (for trials and staging), urgent, small, short, standard, intermittent, or a policy file (JSON or TOML)'
  ),
  label: option('VERSION', 'the name of the release; default the version in ota.json'),
  notes: option('FILE', 'release notes, at most 1 KiB'),
  supersedes: option('RELEASE', 'end the rollout of RELEASE instead of queueing behind it'),
  fixes: option('RELEASE', 'end the rollout of RELEASE and upgrade its nodes first'),
  accept: repeatable(
    'KIND',
    `a finding that this release causes on purpose: idle-worker, failure-words, error-output,
    dropped-connections, resource-use or redirects`
  ),
  force: toggle(
    `allow an app whose name differs from the channel's app, binaries for another platform, and a
    missing params.json`
  ),
  output: outputFlag('REQ', 'the request for other signers; default CHANNEL-SEQ.req'),
  ...section('Advanced', {
    kind: option(
      'K',
      `code, params (settings only) or stateful (changes the state format); default according to
      the changes`
    ),
    nodes: option(
      'N',
      `fleet size; default the count from the last online command, or else the size the last release
      was planned for. With 1, nodes that only have a mirror install the release at once`
    ),
    floor: option('RELEASE|self', 'the oldest release that nodes may run'),
    draw: option('LABEL,...', 'signers whose one-time values randomise the rollout order'),
    seq: option(
      'N',
      `the release number, which must exceed the previous one; default the next that this home has
      not signed`
    )
  })
}

const publishFlags = {
  ask: askFlag,
  wait: toggle(
    `exit with the rollout's result: 0 completed, 17 halted, stalled, aborted or replaced, 18 not
    endorsed or attested, 19 rejected by vote, 20 the release failed, 75 no result within --timeout`
  ),
  'allow-replaced': toggle(
    'with --wait, exit with 0 if a newer build replaced the release before any node tried it, or after it had passed'
  ),
  seeds: option('N', 'exit once N peers have a full copy'),
  alone: toggle('stay offline and exit; run "seed" later'),
  again: toggle('draft a new release even if the files are unchanged'),
  ...draftFlags,
  ...keyFlags,
  ...networkFlags
}

const nowFlag = toggle(
  `for a hotfix: replace whatever is rolling out or queued, upgrade one node, and then half of the
  nodes at a time, without stages or measurements`
)

/** Flags of `promote` and `rollback`. */
const republishFlags = {
  ...publishFlags,
  force: toggle(
    `allow a release that failed or was halted, paused, aborted or rolled back; also allow an app
    with another name, binaries for another platform, and a missing params.json`
  ),
  label: option('VERSION', 'the name of the release; default that of the earlier release')
}

export const releaseCommands: readonly Command[] = [
  {
    name: 'release',
    synopsis: ['DIR|IMAGE', 'DIR|IMAGE|REQ SIG...', 'ID'],
    description: `Packs DIR, shows what you are about to sign, and then signs and publishes the
release. The command then serves the files and shows the rollout until you stop it. If another
command already serves this home's files, "release" exits when the rollout ends.

If others must sign too, add --ask: the command then waits until they have run "sign". Without
--ask, it writes a request and exits with 10. Continue with "release REQ SIG..." once you have their signatures.

In a public or open network that needs several signatures, the first stage is observed for an hour,
unless you name a plan such as --plan auto.

Repeating the command is safe, and does not publish the release twice. If another publisher has
used the same release number, repeat the command or run "release ID" to publish the files under
the next number.

IMAGE is an OCI layout or an archive of "docker save", as PATH or PATH:TAG; docker-daemon:NAME for
an image that Docker has; or docker://NAME, which skopeo pulls from a registry.`,
    flags: {
      ...section('Packing', {
        ...packFlags,
        pack: repeatable('PACK', 'add the build for another platform, made with "pack"')
      }),
      now: nowFlag,
      ...publishFlags
    },
    dailyFlags: ['wait', 'ask', 'now', 'channel', 'plan', 'label', 'platform', 'passphrase-fd'],
    examples: ['build --plan fast --wait', 'docker-daemon:shop:1.4 --wait'],
    args: { min: 1, max: 256, what: 'a folder' },
    run: async (context) => (await import('../commands/release.ts')).release(context)
  },
  {
    name: 'promote',
    synopsis: ['RELEASE|CHANNEL'],
    description: `Publishes the files of RELEASE, or of the newest release of CHANNEL, on another
channel. It needs the usual signatures and continues like "release".`,
    flags: {
      to: option('CHANNEL', 'the channel; default stable'),
      now: nowFlag,
      ...republishFlags,
      channel: option('C', 'the same as --to')
    },
    dailyFlags: ['to', 'wait', 'ask', 'now', 'plan', 'passphrase-fd'],
    examples: ['staging --to stable'],
    args: { min: 1, max: 1, what: 'a release or channel' },
    run: async (context) => (await import('../commands/promote-rollback.ts')).promote(context)
  },
  {
    name: 'rollback',
    synopsis: ['[RELEASE]'],
    description: `Returns the fleet to an earlier release, by publishing its files as a new
release. This ends the current rollout. The command needs the usual signatures and continues like
"release".

If the files were in service in the last 30 days, one node installs them, and then half of the
nodes at a time, without stages. Otherwise, or with --plan, the files roll out in stages. The default plan is then
urgent, unless the current release used fast or intermittent, in which case that plan is kept. To
roll back a state migration, use "abort".

If the files fail most requests on a node, the other nodes wait, and --wait exits with 17.`,
    flags: {
      to: option(
        'RELEASE',
        'the release to return to; default the last good release before the current one'
      ),
      ...republishFlags
    },
    dailyFlags: ['to', 'wait', 'ask', 'channel', 'passphrase-fd'],
    examples: ['--wait'],
    args: { min: 0, max: 1, what: 'one release' },
    run: async (context) => (await import('../commands/promote-rollback.ts')).rollback(context)
  },
  {
    name: 'try',
    synopsis: ['DIR'],
    description: `Starts the app in DIR on this machine as a node would, with an empty temporary state,
and shows the result of its probe, each reading, verify.run and verify.peer. The peer test runs against
the app itself. Exits with 0 only if all of them work. It needs no key and no network, and removes all
that it creates. It runs no release command, worker or scheduled job, and uses no published variable.

DIR can also be an archive or, for root on Linux, a container image. A reading or the peer test may keep
failing for 15 seconds; --timeout changes that.
With --verbose, the command also shows the app's output.`,
    flags: {
      env: repeatable('NAME[=VALUE]', 'give the app a variable; without VALUE, that of this shell'),
      listen: repeatable(
        'NAME=tcp:ADDR:PORT',
        'address for a listener named under "listen" in ota.json'
      ),
      exclude: packFlags.exclude
    },
    examples: ['./build', './build --env DATABASE_URL', 'docker-daemon:web:1.2.0'],
    args: { min: 1, max: 1, what: 'a folder' },
    run: async (context) => (await import('../commands/try.ts')).tryFolder(context)
  },
  {
    name: 'pack',
    synopsis: ['TREE', '(--git REPO | --source DIR)'],
    description: `Prepares TREE for release. TREE is a folder, a zip or tar archive, or one
program or image (see "release") with an ota.json next to it. The command validates and compresses
the files, creates patches from earlier releases, and prints the hashes and download sizes. The
packed files stay in this home's cache, so run "commit" in the same home. Refuses likely secrets
and what git ignores. Warns about files that inflate downloads: ARCHIVE_INSIDE, INCOMPRESSIBLE, NOT_DELTA_ABLE.

The second form bundles and validates source code for "propose". The source must have
ota-build.json at its root. Requires git and a sandbox (bubblewrap or user namespaces).`,
    flags: {
      ...packFlags,
      output: outputFlag('FILE', 'default NAME-PLATFORM.pack, or source-COMMIT.source'),
      ...sourceFlags
    },
    examples: ['./build -o app.pack', '--git . --tag v1.2.0 -o app.source'],
    args: { min: 0, max: 1, what: 'a folder' },
    run: async (context) =>
      Object.keys(sourceFlags).some((name) => context.flags.has(name))
        ? await (await import('../commands/pack-source.ts')).packFromSource(context)
        : await (await import('../commands/pack.ts')).pack(context)
  },
  {
    name: 'propose',
    synopsis: ['PACK... [SOURCE]'],
    description: `Drafts the next release of a channel and writes a signing request. Pass one pack
per platform; each node downloads only its own. With SOURCE, builders can attest with --recipe.
With a network flag such as --peers, the command first asks peers which release numbers are taken.`,
    flags: { ...draftFlags, ...networkFlags },
    examples: ['app.pack --notes NOTES.md -o r1.req'],
    args: { min: 1, max: 32, what: 'a pack file' },
    run: async (context) => (await import('../commands/propose.ts')).propose(context)
  }
]
