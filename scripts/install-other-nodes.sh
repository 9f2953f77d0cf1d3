#!/bin/sh
# Installs Node 22, 24 and 26 from conda-forge into build/, and prints the value for OTA_OTHER_NODES.
# Apps, Electron and nodes of earlier releases run on the older two.
set -eu
cd "$(dirname "$0")/.."

if ! command -v micromamba >/dev/null; then
  echo 'micromamba is not installed; list other Node binaries in OTA_OTHER_NODES instead' >&2
  exit 1
fi
paths=
for version in 22 24 26; do
  prefix=$PWD/build/node-$version
  if [ ! -x "$prefix/bin/node" ]; then
    micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge \
      "nodejs=$version" >&2
  fi
  paths=${paths:+$paths:}$prefix/bin/node
done
echo "$paths"
