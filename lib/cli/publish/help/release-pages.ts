import { network, secret } from './signing-pages.ts'

const shared = `
  --plan P                   fast (for trials and staging), small, short, standard, urgent or a file
  --wait                     exit with the rollout's result: 0 completed, 17 halted, aborted or
                             replaced, 20 the first release failed, 75 no result within --timeout
  --seeds N                  exit once N peers have a full copy
  --alone                    stay offline and exit; run "seed" later
  --again                    draft a new release even if the files are unchanged
  --key LABEL                the key to sign with; --sign-with works as for "sign"
  -o, --output REQ           the request for other signers; default CHANNEL-SEQ.req${secret}${network}`

/** Help pages for the commands that publish a release in one step. */
export const releasePages: Readonly<Record<string, string>> = {
  release: `Usage: ota-publish release DIR [--channel C] [--plan P] [--wait]
       ota-publish release DIR|REQ SIG...

Packs DIR, shows the review, signs, commits, and seeds until it is stopped, showing the rollout. If
another command is seeding this home, it exits when the rollout ends. If others must sign, it writes
a request and exits 10; the second form continues. Repeating the command never publishes twice. It
also takes the flags of "pack" and "propose".
  --channel C                default stable
  --allow-secret PATH        publish a file or folder that looks like a secret
  --allow-secrets            publish all such files
  --pack PACK                add the build for another platform, made with "pack"
  --compression fast|best    best makes downloads smaller but can take minutes; default fast${shared}

Example:
    $ ota-publish release build --plan fast --wait
`,
  promote: `Usage: ota-publish promote RELEASE|CHANNEL [--to CHANNEL] [--plan P] [--wait]

Publishes the files of RELEASE, or of the newest release of CHANNEL, on another channel. It needs
the usual signatures and continues like "release".
  --to CHANNEL               default stable
  --label TEXT               default the label of RELEASE
  --force                    accept a release that was halted, paused, aborted or rolled back${shared}

Example:
    $ ota-publish promote staging --to stable
`,
  rollback: `Usage: ota-publish rollback [--to RELEASE] [--channel C] [--plan P] [--wait]

Publishes the files of an earlier release as a new one, which ends the current rollout. It needs the
usual signatures and continues like "release". The default plan is urgent, or fast if the current
release used a fast one. To undo a state migration, use "abort".
  --to RELEASE               default the last good release before the current one
  --channel C                default stable
  --force                    accept a release that was halted, paused, aborted or rolled back${shared}

Example:
    $ ota-publish rollback --wait
`
}
