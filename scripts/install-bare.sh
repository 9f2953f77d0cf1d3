#!/bin/sh
# Installs the Bare runtime from its makers' npm package into build/, and prints its path.
set -eu
cd "$(dirname "$0")/.."

version=1.41.0
folder=$PWD/build/bare-$version
if [ ! -x "$folder/bin/bare" ]; then
  mkdir -p "$folder"
  platform=$(node -p 'process.platform + "-" + process.arch')
  archive=$(npm pack --silent --pack-destination "$folder" "bare-runtime-$platform@$version")
  tar -xzf "$folder/$archive" -C "$folder" --strip-components 1
  rm "$folder/$archive"
  chmod +x "$folder/bin/bare"
fi
ln -sf "$folder/bin/bare" build/bare
echo "$PWD/build/bare"
