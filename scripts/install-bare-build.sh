#!/bin/sh
# Installs bare-build, with which a test makes an executable, into build/. It is too large (700 MB)
# for a development dependency. Its lockfile keeps the test repeatable.
set -eu
cd "$(dirname "$0")/.."

folder=$PWD/build/bare-build-tool
if [ ! -x "$folder/node_modules/.bin/bare-build" ] ||
  ! cmp -s scripts/bare-build/package-lock.json "$folder/package-lock.json"; then
  mkdir -p "$folder"
  cp scripts/bare-build/package.json scripts/bare-build/package-lock.json "$folder"
  npm ci --silent --prefix "$folder"
fi
ln -sf "$folder/node_modules/.bin/bare-build" build/bare-build
echo "$PWD/build/bare-build"
