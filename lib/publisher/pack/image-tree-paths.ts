/** Tells an app's own files from those of its base image, in the tree of a release. */
import type { Manifest, TreeEntry } from '../../core/artifact/manifest.ts'

/** Where distributions and package managers install, and test keys and archives are normal. */
const installed = new RegExp(
  [
    String.raw`^/(?:usr/(?:local/)?)?(?:s?bin|lib[^/]*|include|share(?!/nginx/))/`,
    String.raw`^/usr/local/(?:bundle|go|cargo|rustup)/|^/opt/(?:java|conda|yarn[^/]*)/`,
    String.raw`^/var/(?:lib|cache)/(?:dpkg|apt|apk|rpm|dnf|debconf)/`,
    String.raw`^/etc/(?:ssl/certs|pki/(?:ca-trust|java|rpm-gpg)|apt/(?:keyrings|trusted\.gpg\.d))/`,
    String.raw`^/etc/ssl/private/ssl-cert-snakeoil\.key$`,
    String.raw`/(?:node_modules|site-packages|dist-packages|gems)/`
  ].join('|')
)

/** `path` is absolute, as in the container. */
export function isInstalledPath(path: string): boolean {
  return installed.test(path)
}

/** Judges by the layout alone, for code that has no `ota.json`. */
export function isImageTree({ entries }: Manifest): boolean {
  return (
    entries[0]?.path === 'image.json' &&
    entries.every(({ path }) => /^(?:rootfs\/|(?:image|ota|params)\.json$)/.test(path))
  )
}

/** The path in the container, of a path in the tree. */
export function containerPath(path: string): string {
  return path.replace(/^rootfs\//, '/')
}

/** The entries of any tree, but of an image only those that no package installed. */
export function ownEntries(manifest: Manifest): readonly TreeEntry[] {
  const { entries } = manifest
  return isImageTree(manifest)
    ? entries.filter(({ path }) => !isInstalledPath(containerPath(path)))
    : entries
}
