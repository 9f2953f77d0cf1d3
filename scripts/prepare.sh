#!/bin/sh
# npm runs this after installing in a clone, before packing, and when installing from a git URL.
set -eu

# npm 10 runs `prepare` for `npm pack` even with --ignore-scripts.
[ "${npm_config_ignore_scripts:-}" != true ] || exit 0

if [ -x node_modules/.bin/tsc ] && [ -d node_modules/@types/node ]; then
  # Outputs of deleted sources must not be packed. A `prepack` script cannot remove them, because
  # pnpm runs it after this one. The incremental state would no longer describe dist.
  rm -rf dist/lib dist/bin dist/.tsbuildinfo
  node_modules/.bin/tsc -p tsconfig.package.json
  node dist/scripts/bundle.js
  chmod +x dist/bin/ota-node.js dist/bin/ota-publish.js
elif [ ! -f dist/bin/ota-node.js ]; then
  # With --global, npm omits a git package's build tools and links to a clone that it then deletes.
  cat >&2 <<'END'
upswell cannot be built: its development dependencies are not installed.
To install globally from git, run:  npm install -g "./$(npm pack --silent --allow-git=all GIT_URL)"
In a clone, run:                    npm install --include=dev
END
  exit 1
fi

# npm would warn of this script when it installs the tarball. `postpack` restores the manifest.
case "${npm_command:-}" in pack | publish)
  cp package.json dist/manifest.json
  node -e 'const manifest = require("./dist/manifest.json")
    delete manifest.scripts.prepare
    fs.writeFileSync("package.json", JSON.stringify(manifest, null, 2))'
  ;;
esac
