/** A release review for `--json`. */
import type { FileLine } from '../../../publisher/diff.ts'
import type { Draft } from '../../../publisher/drafts/request.ts'
import type { ImageReview } from '../../../publisher/image/review.ts'
import { listHooks, type ReleaseReview } from '../../../publisher/review.ts'
import { downloadData } from '../output/pack.ts'
import { recipeData, sourceData } from './source.ts'

/** The names by which the JSON has always called these parts of a policy. */
const releasedNames: readonly (readonly [RegExp, string])[] = [
  [/^mode\./, 'how.'],
  [/^targeting\./, 'who.'],
  [/^approvals\.minShadows$/, 'others.first'],
  [/^approvals\.shadowFailuresToHalt$/, 'others.failures'],
  [/^approvals\.shadowWaitMs$/, 'others.waitMs'],
  [/^approvals\./, 'others.'],
  [/\.population$/, '.who'],
  [/\.maxTreated$/, '.kT'],
  [/\.maxControls$/, '.kC'],
  [/\.minTreated$/, '.qT'],
  [/\.minControls$/, '.qC']
]

export function releaseData(draft: Draft, review: ReleaseReview) {
  const { release, last } = review
  const own = review.artifacts.find(({ ownBuild }) => ownBuild !== null)
  return {
    release: draft.id,
    label: release.label,
    channel: release.channel,
    epoch: release.epoch,
    seq: release.seq,
    kind: release.kind,
    source: release.source === null ? null : sourceData(release.source),
    recipe: review.recipe === null ? null : recipeData(review.recipe),
    last: last?.id ?? null,
    steerable: review.isSteerable,
    drawers: review.drawers,
    attest: review.attest,
    build: own?.artifact.treeDigest ?? null,
    artifacts: review.artifacts.map(
      ({
        artifact,
        downloads,
        files,
        ownBuild,
        otaJson,
        image,
        changes,
        params,
        stateFaults,
        secrets
      }) => ({
        platform: artifact.platform,
        treeDigest: artifact.treeDigest,
        core: artifact.tree.key,
        entries: artifact.entries,
        bytes: artifact.bytes,
        patch: artifact.patch === null ? null : { ...artifact.patch },
        ...(downloads === null ? {} : downloadData(artifact, downloads)),
        built: ownBuild !== null,
        files:
          files === null
            ? null
            : {
                added: files.added.map(fileData),
                removed: files.removed.map(fileData),
                changed: files.changed.map(({ was, now }) => ({
                  ...fileData(now),
                  was: fileData(was)
                }))
              },
        hooks: otaJson === null ? null : listHooks(otaJson),
        egress: otaJson?.network.expect ?? null,
        otaJson: changes.map((change) => ({ ...change })),
        params:
          params === null
            ? null
            : {
                named: params.named,
                values: Object.fromEntries(params.values),
                changes: params.changes.map((change) => ({ ...change })),
                restart: params.restart
              },
        ...(image && { image: imageData(image) }),
        stateFaults,
        secrets: secrets?.map((secret) => ({ ...secret })) ?? null
      })
    ),
    policy: review.policy.map((change) => ({ ...change, path: releasedPath(change.path) }))
  }
}

function imageData({ settings, changes }: ImageReview) {
  return { ...settings, changes: (changes ?? []).map((change) => ({ ...change })) }
}

function releasedPath(path: string): string {
  return releasedNames.reduce((text, [pattern, name]) => text.replace(pattern, name), path)
}

function fileData({ path, bytes, note }: FileLine) {
  return { path, bytes, note }
}
