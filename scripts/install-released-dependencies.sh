#!/bin/sh
# Installs the dependencies of the last release into build/, and prints their folder. The compatibility
# tests run earlier releases on them, because those use private members of the versions that they pin.
set -eu
cd "$(dirname "$0")/.."

commit=4eca9b64
folder=$PWD/build/dependencies-$commit
mkdir -p "$folder"
exec 9>"$folder/lock"
flock 9
if [ ! -f "$folder/node_modules/.package-lock.json" ]; then
  git archive "$commit" package.json package-lock.json | tar -x -C "$folder"
  npm ci --silent --omit=dev --ignore-scripts --prefix "$folder"
fi
echo "$folder/node_modules"
