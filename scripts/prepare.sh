#!/bin/sh
# npm runs this after installing in a clone, before packing, and when installing from a git URL.
set -eu

# npm 10 runs `prepare` for `npm pack` even with --ignore-scripts.
[ "${npm_config_ignore_scripts:-}" != true ] || exit 0

if [ -x node_modules/.bin/tsc ] && [ -d node_modules/@types/node ]; then
  # The incremental state of `npm run build` would no longer describe dist.
  rm -f dist/.tsbuildinfo
  node_modules/.bin/tsc -p tsconfig.package.json
  node dist/scripts/bundle.js
  chmod +x dist/bin/ota-node.js dist/bin/ota-publish.js
elif [ ! -f dist/bin/ota-node.js ]; then
  # With --global, npm omits a git package's build tools and links to a clone that it then deletes.
  cat >&2 <<'END'
upswell cannot be built: its development dependencies are not installed.
To install globally from git, run:  npm install -g "./$(npm pack --silent GIT_URL)"
In a clone, run:                    npm install --include=dev
END
  exit 1
fi
