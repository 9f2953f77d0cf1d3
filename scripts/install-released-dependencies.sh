#!/bin/sh
# Installs the dependencies of the given released commits into build/, and prints their folders. The
# compatibility tests run earlier releases on them, because those use private members of the versions
# that they pin. The default is 0.33.0, on whose dependencies every release before it runs, and 0.34.0.
set -eu
cd "$(dirname "$0")/.."
[ $# -gt 0 ] || set -- 4eca9b6 ef4a6d9
for commit; do
  folder=$PWD/build/dependencies-$commit
  mkdir -p "$folder"
  exec 9>"$folder/lock"
  flock 9
  if [ ! -f "$folder/node_modules/.package-lock.json" ]; then
    git archive "$commit" package.json package-lock.json | tar -x -C "$folder"
    npm ci --silent --omit=dev --ignore-scripts --prefix "$folder"
  fi
  echo "$folder/node_modules"
done
