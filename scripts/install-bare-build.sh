#!/bin/sh
# Installs bare-build, with which a test makes an executable, into build/. It is too large (700 MB)
# for a development dependency.
set -eu
cd "$(dirname "$0")/.."

version=0.2.8
folder=$PWD/build/bare-build-$version
if [ ! -x "$folder/node_modules/.bin/bare-build" ]; then
  mkdir -p "$folder"
  echo '{}' >"$folder/package.json"
  npm install --silent --prefix "$folder" "bare-build@$version"
fi
ln -sf "$folder/node_modules/.bin/bare-build" build/bare-build
echo "$PWD/build/bare-build"
